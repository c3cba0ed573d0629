package console

import (
	"crypto/rand"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// A session lasts for one shift, and ends earlier if nobody uses it. It is lost when the receiver restarts.
const (
	sessionDuration = 12 * time.Hour
	sessionIdle     = 2 * time.Hour
	maxSessions     = 1000
	sessionCookie   = "hypervigil_session"
	updateHeader    = "X-Hypervigil-Update" // of requests by which an open page updates itself (script.js)
)

// session is an operator who signed in. It keeps the token and is checked with it again at each request, so that it ends when
// the token is replaced or the operator is removed from the configuration.
type session struct {
	token       string
	began, used time.Time
}

func (s session) over(now time.Time) bool {
	return now.Sub(s.began) >= sessionDuration || now.Sub(s.used) >= sessionIdle
}

// sessions are the open ones, by the value of their cookie.
type sessions struct {
	mu sync.Mutex
	by map[string]session
}

// of finds the session of a request. Only what a person does counts as use, and not a page that updates itself.
func (s *sessions) of(r *http.Request) (session, bool) {
	cookie, err := r.Cookie(sessionCookie)
	if err != nil {
		return session{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok := s.by[cookie.Value]
	if !ok || found.over(time.Now()) {
		delete(s.by, cookie.Value)
		return session{}, false
	}
	if r.Header.Get(updateHeader) == "" && !r.URL.Query().Has("refresh") {
		found.used = time.Now()
		s.by[cookie.Value] = found
	}
	return found, true
}

// begin opens a session and returns the value of its cookie. The oldest one ends if there are too many.
func (s *sessions) begin(token string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, oldest := time.Now(), ""
	for id, old := range s.by {
		if old.over(now) {
			delete(s.by, id)
		} else if oldest == "" || old.began.Before(s.by[oldest].began) {
			oldest = id
		}
	}
	if len(s.by) >= maxSessions {
		delete(s.by, oldest)
	}
	id := rand.Text()
	s.by[id] = session{token: token, began: now, used: now}
	return id
}

func (s *sessions) end(r *http.Request) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.by, cookie.Value)
	}
}

// accept returns an Options.Approver that accepts sessions as well.
func (s *sessions) accept(approver func(*http.Request) (string, error)) func(*http.Request) (string, error) {
	return func(r *http.Request) (string, error) {
		if r.Header.Get(ApprovalHeader) == "" {
			if found, ok := s.of(r); ok {
				return approver(with(r, found.token))
			}
		}
		return approver(r)
	}
}

// with is a request with an approver's token.
func with(r *http.Request, token string) *http.Request {
	r = r.Clone(r.Context())
	r.Header.Set(ApprovalHeader, token)
	return r
}

// user is who sent a request for a page; empty for anyone who only reads.
func (c *console) user(r *http.Request) string {
	if r.Header.Get(ApprovalHeader) != "" {
		return "" // a page must not show whether a guessed token is right, because nothing counts that
	}
	if _, err := r.Cookie(sessionCookie); err != nil && r.TLS == nil && r.Header.Get("Authorization") == "" {
		return "" // without a look at the approvers' tokens
	}
	by, err := c.Approver(r)
	if err != nil {
		return ""
	}
	return by
}

type loginPage struct {
	frame
	CanSignIn, Wrong bool
	Name, Next, Idle string
	Ends             time.Time
}

func (c *console) loginPage(r *http.Request, next string) loginPage {
	p := loginPage{
		frame: c.frame(r, "login", overview.Headline{Title: "Sign in", State: overview.Unknown}),
		Next:  local(next), Idle: overview.WholeSeconds(sessionIdle), CanSignIn: len(c.State().Config.Receiver.Approvers) > 0,
	}
	if found, ok := c.sessions.of(r); ok {
		p.Ends = found.began.Add(sessionDuration)
	}
	return p
}

// account shows the form for signing in, or who is signed in.
func (c *console) account(w http.ResponseWriter, r *http.Request) {
	p := c.loginPage(r, r.URL.Query().Get("next"))
	if p.User != "" && r.URL.Query().Has("next") { // a link from another site had come without the cookie
		http.Redirect(w, r, p.Next, http.StatusSeeOther)
		return
	}
	c.render(w, http.StatusOK, "login.html", p)
}

func (c *console) signIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxBody)
	name, token := strings.TrimSpace(r.PostFormValue("name")), strings.TrimSpace(r.PostFormValue("token"))
	by, err := "", error(nil)
	if token != "" {
		by, err = c.Approver(with(r, token))
	}
	if err != nil || by == "" || !strings.EqualFold(by, name) {
		c.deny("msg", "sign-in denied", "name", c.approverNamed(name), "from", r.RemoteAddr)
		p := c.loginPage(r, r.PostFormValue("next"))
		p.Wrong, p.Name = true, name
		c.render(w, http.StatusForbidden, "login.html", p)
		return
	}
	level.Info(c.Logger).Log("msg", "signed in", "by", by, "from", r.RemoteAddr)
	c.sessions.end(r)
	http.SetCookie(w, c.cookie(r, c.sessions.begin(token), sessionDuration))
	http.Redirect(w, r, local(r.PostFormValue("next")), http.StatusSeeOther)
}

// approverNamed returns the configured name of an approver, or "unknown": people sometimes type the token into the field for the name,
// and a token must not get into the log.
func (c *console) approverNamed(name string) string {
	for _, a := range c.State().Config.Receiver.Approvers {
		if strings.EqualFold(a.Name, name) {
			return a.Name
		}
	}
	return "unknown"
}

func (c *console) signOut(w http.ResponseWriter, r *http.Request) {
	c.sessions.end(r)
	http.SetCookie(w, c.cookie(r, "", -time.Second))
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// cookie is the session's. Behind a proxy that ends TLS, --web.external-url shows that the browser uses it.
func (c *console) cookie(r *http.Request, value string, duration time.Duration) *http.Cookie {
	external, err := url.Parse(c.URL)
	return &http.Cookie{
		Name: sessionCookie, Value: value, Path: "/", MaxAge: int(duration.Seconds()), HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || err == nil && external.Scheme == "https" && strings.EqualFold(external.Host, r.Host),
	}
}

// local is an address within the console; anything else leads to the first page.
func local(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") ||
		strings.ContainsAny(address, "\\\r\n\t") {
		return "/"
	}
	return address
}
