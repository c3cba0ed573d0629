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

func (s session) expired(now time.Time) bool {
	return now.Sub(s.began) >= sessionDuration || now.Sub(s.used) >= sessionIdle
}

// sessions are the open ones, by the value of their cookie.
type sessions struct {
	mu       sync.Mutex
	byCookie map[string]session
}

// of finds the session of a request. It deletes the session if that has expired, and otherwise records the use.
// Only what a person does counts as use. A page that updates itself does not.
func (s *sessions) of(r *http.Request) (session, bool) {
	cookie, err := r.Cookie(sessionCookie)
	if err != nil {
		return session{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok := s.byCookie[cookie.Value]
	if !ok || found.expired(time.Now()) {
		delete(s.byCookie, cookie.Value)
		return session{}, false
	}
	automatic := r.Header.Get(updateHeader) != "" || r.URL.Query().Has("refresh")
	if !automatic {
		found.used = time.Now()
		s.byCookie[cookie.Value] = found
	}
	return found, true
}

// begin opens a session and returns the value of its cookie. The oldest one ends if there are too many.
func (s *sessions) begin(token string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	oldest := ""
	for id, old := range s.byCookie {
		if old.expired(now) {
			delete(s.byCookie, id)
		} else if oldest == "" || old.began.Before(s.byCookie[oldest].began) {
			oldest = id
		}
	}
	if len(s.byCookie) >= maxSessions {
		delete(s.byCookie, oldest)
	}
	id := rand.Text()
	s.byCookie[id] = session{token: token, began: now, used: now}
	return id
}

func (s *sessions) end(r *http.Request) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byCookie, cookie.Value)
	}
}

// accept returns an Options.Approver that accepts sessions as well.
func (s *sessions) accept(approver func(*http.Request) (string, error)) func(*http.Request) (string, error) {
	return func(r *http.Request) (string, error) {
		if r.Header.Get(ApprovalHeader) == "" {
			if found, ok := s.of(r); ok {
				return approver(withToken(r, found.token))
			}
		}
		return approver(r)
	}
}

// withToken is a copy of a request with an approver's token.
func withToken(r *http.Request, token string) *http.Request {
	r = r.Clone(r.Context())
	r.Header.Set(ApprovalHeader, token)
	return r
}

// user is who sent a request for a page; empty for anyone who only reads.
func (c *console) user(r *http.Request) string {
	if r.Header.Get(ApprovalHeader) != "" {
		// Pages do not count or log wrong tokens. So they must not show whether a guessed token is right.
		return ""
	}
	_, err := r.Cookie(sessionCookie)
	mayHaveCredentials := err == nil || r.TLS != nil || r.Header.Get("Authorization") != ""
	if !mayHaveCredentials {
		return "" // the approvers' tokens need not be looked at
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
	Shares           bool // this program has the command "console share"
	Gated            bool // nothing can be read without a sign-in
	Passwords        bool // console.yml has people
	Name, Next, Idle string
	Ends             time.Time
}

func (c *console) loginPage(r *http.Request, next string) loginPage {
	cfg := c.newestConfig()
	p := loginPage{
		frame: c.frame(r, "login", overview.Headline{Title: "Sign in", State: overview.Unknown}),
		Next:  localPath(next), Idle: overview.WholeSeconds(sessionIdle), CanSignIn: len(cfg.ApproverNames()) > 0,
		Shares: cfg.Standalone, Gated: IsGated(r), Passwords: len(cfg.SignIns) > 0,
	}
	if found, ok := c.sessions.of(r); ok {
		p.Ends = found.began.Add(sessionDuration)
	}
	return p
}

// account shows the form for signing in, or who is signed in.
func (c *console) account(w http.ResponseWriter, r *http.Request) {
	p := c.loginPage(r, r.URL.Query().Get("next"))
	// Browsers do not send the cookie with a link from another site. An operator who is signed in may therefore have been offered
	// the sign-in. Such an operator goes straight on to the next page.
	if p.User != "" && r.URL.Query().Has("next") {
		http.Redirect(w, r, p.Next, http.StatusSeeOther)
		return
	}
	c.render(w, http.StatusOK, "login.html", p)
}

func (c *console) signIn(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimSpace(r.PostFormValue("name"))
	token := strings.TrimSpace(r.PostFormValue("token"))
	by, ok := c.ownerOfToken(r, token)
	if !ok || !strings.EqualFold(by, name) {
		c.deny("msg", "sign-in denied", "name", c.approverNamed(name), "from", r.RemoteAddr)
		p := c.loginPage(r, r.PostFormValue("next"))
		p.Wrong = true
		p.Name = name
		c.render(w, http.StatusForbidden, "login.html", p)
		return
	}
	level.Info(c.Logger).Log("msg", "signed in", "by", by, "from", r.RemoteAddr)
	c.sessions.end(r)
	http.SetCookie(w, c.cookie(r, c.sessions.begin(token), sessionDuration))
	http.Redirect(w, r, localPath(r.PostFormValue("next")), http.StatusSeeOther)
}

// ownerOfToken returns the approver who has a token. It is false if there is none.
func (c *console) ownerOfToken(r *http.Request, token string) (string, bool) {
	if token == "" {
		return "", false
	}
	if IsGated(r) {
		person := c.personWith(token)
		return person, person != ""
	}
	by, err := c.Approver(withToken(r, token))
	return by, err == nil && by != ""
}

// approverNamed returns the configured name of an approver, or "unknown": people sometimes type the token into the field for the name,
// and a token must not get into the log.
func (c *console) approverNamed(name string) string {
	for _, listed := range c.newestConfig().ApproverNames() {
		if strings.EqualFold(listed, name) {
			return listed
		}
	}
	return "unknown"
}

func (c *console) signOut(w http.ResponseWriter, r *http.Request) {
	c.sessions.end(r)
	http.SetCookie(w, c.cookie(r, "", -time.Second))
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// cookie returns the cookie of a session. It is marked Secure if the browser uses TLS. Behind a proxy that ends TLS, only
// --web.external-url or the origin of the form shows that.
func (c *console) cookie(r *http.Request, value string, duration time.Duration) *http.Cookie {
	behindTLSProxy := strings.EqualFold(c.origin(), "https://"+r.Host) || strings.HasPrefix(r.Header.Get("Origin"), "https://")
	sameSite := http.SameSiteStrictMode
	if IsGated(r) { // otherwise each link in a message would ask for the password again
		sameSite = http.SameSiteLaxMode
	}
	return &http.Cookie{
		Name: sessionCookie, Value: value, Path: "/", MaxAge: int(duration.Seconds()), HttpOnly: true, SameSite: sameSite,
		Secure: r.TLS != nil || behindTLSProxy,
	}
}

// localPath is an address within the console; anything else leads to the first page.
func localPath(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return "/"
	}
	// Browsers read "\" as "/" and drop line ends and tabs, so these could turn a path into "//host".
	mayNameHost := strings.HasPrefix(address, "//") || strings.ContainsAny(address, "\\\r\n\t")
	if mayNameHost || !strings.HasPrefix(address, "/") {
		return "/"
	}
	return address
}
