package standalone

import (
	"context"
	"crypto/tls"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
)

// browser follows redirects, and keeps cookies.
type browser struct {
	t      *testing.T
	client *http.Client
	last   *http.Response
	page   string
}

// transportTo finds every name at one address, and trusts only the certificate that "console share" has written into dir.
func transportTo(address, dir string, network config.Dialer) *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{RootCAs: must(config.LoadCertPool(filepath.Join(dir, "console-self-signed.crt")))},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return network.DialContext(ctx, "tcp", address)
		},
	}
}

func newBrowser(t *testing.T, transport http.RoundTripper) *browser {
	return &browser{t: t, client: &http.Client{Transport: transport, Jar: must(cookiejar.New(nil))}}
}

func (b *browser) send(r *http.Request) *browser {
	b.t.Helper()
	r.Header.Set("Accept", "text/html")
	response, err := b.client.Do(r)
	check(b.t, err)
	defer response.Body.Close()
	b.last, b.page = response, string(must(io.ReadAll(response.Body)))
	return b
}

func (b *browser) open(address string) *browser {
	b.t.Helper()
	return b.send(must(http.NewRequest("GET", address, nil)))
}

func (b *browser) shows(text string) *browser {
	b.t.Helper()
	_, body, _ := strings.Cut(b.page, "<body>")
	body, _, _ = strings.Cut(body, "<script>")
	if !strings.Contains(body, text) {
		b.t.Fatalf("%s (%s) lacks %q:\n%s", b.last.Request.URL, b.last.Status, text, body)
	}
	return b
}

// submit sends the first form that contains a text, with its hidden fields.
func (b *browser) submit(text string, fields url.Values) *browser {
	b.t.Helper()
	for _, form := range regexp.MustCompile(`(?s)<form[^>]* action="([^"]*)".*?</form>`).FindAllStringSubmatch(b.page, -1) {
		if !strings.Contains(form[0], text) {
			continue
		}
		for _, hidden := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(form[0], -1) {
			fields.Set(hidden[1], html.UnescapeString(hidden[2]))
		}
		at := b.last.Request.URL
		r := must(http.NewRequest("POST", must(at.Parse(form[1])).String(), strings.NewReader(fields.Encode())))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Origin", at.Scheme+"://"+at.Host)
		if at.Scheme == "https" {
			r.Header.Set("Sec-Fetch-Site", "same-origin")
		}
		return b.send(r)
	}
	b.t.Fatalf("%s has no form with %q", b.last.Request.URL, text)
	return b
}

func (b *browser) signIn(name, password string) *browser {
	b.t.Helper()
	return b.submit(`type="password"`, url.Values{"name": {name}, "token": {password}})
}

// valueOf returns the word after a label in the output of a command.
func valueOf(label, output string) string {
	_, rest, _ := strings.Cut(output, label+":")
	return strings.Fields(rest)[0]
}
