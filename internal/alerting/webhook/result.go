package webhook

import "net/http"

// result is how a request ended: the label of the counter.
type result string

const (
	accepted     result = "accepted"
	duplicate    result = "duplicate"
	malformed    result = "malformed"
	unauthorized result = "unauthorized"
	notFound     result = "not_found"
	notAllowed   result = "method_not_allowed"
	tooLarge     result = "too_large"
	encoded      result = "encoded"
	unavailable  result = "unavailable"
	panicked     result = "panic"
)

func results() []result {
	return []result{accepted, duplicate, malformed, unauthorized, notFound, notAllowed, tooLarge, encoded, unavailable, panicked}
}

// code is the HTTP status. That of an unknown result is 503, because it would be a bug.
func (r result) code() int {
	switch r {
	case accepted, duplicate:
		return http.StatusAccepted
	case malformed:
		return http.StatusBadRequest
	case unauthorized:
		return http.StatusUnauthorized
	case notFound:
		return http.StatusNotFound
	case notAllowed:
		return http.StatusMethodNotAllowed
	case tooLarge:
		return http.StatusRequestEntityTooLarge
	case encoded:
		return http.StatusUnsupportedMediaType
	case unavailable, panicked:
		return http.StatusServiceUnavailable
	}
	return http.StatusServiceUnavailable
}
