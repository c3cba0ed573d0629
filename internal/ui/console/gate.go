package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Handler serves the console.
type Handler struct {
	http.Handler
	console *console
}

// gatedKey marks the context of a request that needs a sign-in.
type gatedKey struct{}

// strangerKey marks the context of a request that needs a sign-in, and has none.
type strangerKey struct{}

// IsGated reports whether a request has come through RequireSignIn.
func IsGated(r *http.Request) bool { return r.Context().Value(gatedKey{}) != nil }

// RequireSignIn lets only the people of console.yml reach next. Everybody else gets nothing but the sign-in, so a new route is closed
// without an entry in any list.
func (h *Handler) RequireSignIn(next http.Handler) http.Handler {
	c := h.console
	outside := c.protect(http.HandlerFunc(c.askForSignIn))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), gatedKey{}, true))
		session, _ := c.sessions.of(r)
		name, password, hasLogin := r.BasicAuth()
		token := r.Header.Get(ApprovalHeader)
		switch {
		case c.personWith(session.token) != "", c.personWith(token) != "":
			next.ServeHTTP(w, r)
		case name != "" && strings.EqualFold(c.personWith(password), name): // a command, or Grafana
			next.ServeHTTP(w, withToken(r, password))
		default:
			if hasLogin || token != "" {
				c.deny("msg", "sign-in denied", "name", c.approverNamed(name), "from", r.RemoteAddr)
			}
			outside.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), strangerKey{}, true)))
		}
	})
}

func (c *console) personWith(password string) string {
	return c.newestConfig().Console().PersonWith(password)
}

// newestConfig says who may sign in. A removed password must not work on while the decisions are behind.
func (c *console) newestConfig() *config.Config {
	if c.Config == nil {
		return c.State().Config
	}
	return c.Config()
}

// askForSignIn answers every request of someone who has not signed in.
func (c *console) askForSignIn(w http.ResponseWriter, r *http.Request) {
	wantsPage := strings.Contains(r.Header.Get("Accept"), "text/html")
	switch {
	case r.URL.Path == "/login" && r.Method == http.MethodPost:
		c.signIn(w, r)
	case r.URL.Path == "/login":
		page := c.loginPage(r, r.URL.Query().Get("next"))
		page.User = "" // an approver's token or certificate does not open this door
		c.render(w, http.StatusOK, "login.html", page)
	case wantsPage && onlyReads(r):
		http.Redirect(w, r, "/login?next="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
	case wantsPage && strings.HasPrefix(r.URL.Path, "/ui/"):
		_ = r.ParseForm() // the form only says to which page the sign-in leads
		c.sessionEnded(w, r, http.StatusForbidden)
	case wantsPage:
		http.Redirect(w, r, "/login", http.StatusSeeOther)
	default:
		refuse(w, http.StatusUnauthorized, "sign in with a browser, or send your name and password (basic_auth in the connection file)")
	}
}
