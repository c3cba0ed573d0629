package standalone

import (
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	"github.com/hypervigil/hypervigil/receiver"
)

const sharedURL = "https://mon1.corp.example:9443"

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// sharedSite is a running program whose console grace has shared.
type sharedSite struct {
	*running
	t                        *testing.T
	file, listener, password string
}

func share(t *testing.T, address string) *sharedSite {
	_, file := newLab(t, "")
	s := &sharedSite{running: start(t, file), t: t, file: file, listener: must(freeport.Address())}
	s.password = valueOf("Password", s.edit("share", address, "--user=grace", "--listen="+s.listener))
	s.reloads(0)
	return s
}

func (s *sharedSite) exits(want int, args ...string) string {
	s.t.Helper()
	var out strings.Builder
	if code := ctl.Run(s.t.Context(), args, &out, &out); code != want {
		s.t.Fatalf("%s: exit status %d, want %d:\n%s", args, code, want, &out)
	}
	return out.String()
}

func (s *sharedSite) edit(args ...string) string {
	s.t.Helper()
	return s.exits(0, slices.Concat([]string{"console"}, args, []string{"--config=" + s.file})...)
}

func (s *sharedSite) reloads(exitStatus int) string {
	s.t.Helper()
	return s.exits(exitStatus, "reload", "--receiver.url="+s.url)
}

func (s *sharedSite) transport() *http.Transport {
	return transportTo(s.listener, filepath.Dir(s.file), &net.Dialer{})
}

func (s *sharedSite) isClosed() {
	s.t.Helper()
	response, err := s.transport().RoundTrip(must(http.NewRequest("GET", sharedURL, nil)))
	if err == nil {
		response.Body.Close()
		s.t.Error("the shared console answers")
	}
}

// hasNoSideDoor checks the first listener.
func (s *sharedSite) hasNoSideDoor() {
	s.t.Helper()
	for who, change := range map[string]func(*http.Request){
		"a local command":       func(*http.Request) {},
		"another machine":       func(r *http.Request) { r.RemoteAddr = "192.0.2.1:1" },
		"a proxy with a header": func(r *http.Request) { r.Header.Set("X-Forwarded-For", "127.0.0.1") },
		"a proxy with its name": func(r *http.Request) { r.Host = "ops.corp.example" },
		"a proxy with HTTP/1.0": func(r *http.Request) { r.ProtoMinor = 0 },
	} {
		r, w := httptest.NewRequest("GET", "http://127.0.0.1:9878/exporter/metrics", nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		change(r)
		s.Web().ServeHTTP(w, r)
		if (w.Code == http.StatusOK) != (who == "a local command") {
			s.t.Errorf("%s gets status %d", who, w.Code)
		}
	}
}

func TestSharedRoutesNeedTheSignIn(t *testing.T) {
	t.Parallel()
	s := share(t, sharedURL)
	transport := s.transport()
	status := func(route string, login func(*http.Request)) int {
		method, path, _ := strings.Cut(route, " ")
		r := must(http.NewRequest(method, sharedURL+path, nil))
		login(r)
		response := must(transport.RoundTrip(r))
		defer response.Body.Close()
		return response.StatusCode
	}
	routes := []string{"GET /", "GET /metrics", "GET /-/ready", "POST /-/reload", "POST /api/v1/pauses", "GET /api/v1/audit", "GET /login/x"}
	for _, route := range slices.AppendSeq(routes, maps.Keys(s.routes())) {
		if code := status(route, func(*http.Request) {}); code != http.StatusUnauthorized {
			t.Errorf("%s: status %d, want 401", route, code)
		}
	}
	for who, login := range map[string]func(*http.Request){
		"grace":               func(r *http.Request) { r.SetBasicAuth("grace", s.password) },
		"no password":         func(r *http.Request) { r.SetBasicAuth("grace", "") },
		"no name":             func(r *http.Request) { r.SetBasicAuth("", "wrong") },
		"another name":        func(r *http.Request) { r.SetBasicAuth("ada", s.password) },
		"the stored hash":     func(r *http.Request) { r.SetBasicAuth("grace", config.PasswordHash(s.password)) },
		"an approver's token": func(r *http.Request) { r.Header.Set(console.ApprovalHeader, approverToken) },
	} {
		if code := status("GET /exporter/metrics", login); (code == http.StatusOK) != (who == "grace") {
			t.Errorf("%s: status %d", who, code)
		}
	}
	outside := newBrowser(t, transport).open(sharedURL).signIn("ada", approverToken).shows("Wrong name or password")
	if strings.Contains(outside.page, "SQL01") || strings.Contains(outside.page, "grace") {
		t.Error("the sign-in shows names")
	}
	s.hasNoSideDoor()
}

func TestSharedPeopleComeAndGo(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	s := share(t, sharedURL)
	grace := newBrowser(t, s.transport()).open(sharedURL).signIn("Grace", s.password).shows("SQL01")
	ofAlan := valueOf("Password", s.edit("password", "alan"))
	replaced := valueOf("Password", s.edit("password", "GRACE"))
	contains(t, s.reloads(0), "console.people.alan: added", "console.people.grace: changed")
	grace.open(sharedURL).signIn("grace", s.password).shows("Wrong").signIn("grace", replaced).shows("SQL01")
	alan := newBrowser(t, s.transport()).open(sharedURL).signIn("alan", ofAlan).shows("SQL01")

	s.edit("remove", "alan")
	s.reloads(0)
	alan.submit("Pause recovery", url.Values{}).shows("Nothing was done")

	s.edit("close")
	contains(t, s.reloads(0), "console: closed")
	s.isClosed()
	s.edit("share")
	s.reloads(0)
	grace.open(sharedURL).shows("SQL01")

	s.edit("remove", "grace")
	check(t, s.Reload())
	s.isClosed()
}

func TestSharedFilesThatAreDamagedOpenNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	s := share(t, sharedURL)
	file := config.ConsoleFile(s.file)
	good := string(must(os.ReadFile(file)))
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	withoutPeople, _, _ := strings.Cut(good, "people:")
	for why, text := range map[string]string{
		"the file is empty":              "",
		"without a sign-in":              withoutPeople,
		"must be the hash":               good[:len(good)-9],
		"read the console's certificate": strings.Replace(good, ".key", ".lost", 1),
		"choose another address":         strings.Replace(good, s.listener, taken.Addr().String(), 1),
	} {
		check(t, os.WriteFile(file, []byte(text), 0o600))
		mode, next := "mode: act", "mode: observe"
		settings := string(must(os.ReadFile(s.file)))
		check(t, os.WriteFile(s.file, []byte(strings.Replace(settings, mode, next, 1)), 0o600))
		contains(t, s.reloads(0), next, "warning: the console is not shared", why)
		s.isClosed()
		s.hasNoSideDoor()
		if !s.shows("/api/v1/overview", "only_console") || !s.shows("/metrics", "receiver_config_last_reload_successful 0") {
			t.Errorf("%s: a reload does not report it", why)
		}
		check(t, os.WriteFile(s.file, []byte(settings), 0o600))

		s.stop()
		s.running = start(t, s.file)
		s.isClosed()
		s.hasNoSideDoor()
		if !s.shows("/api/v1/overview", why) || !s.shows("/metrics", "receiver_config_last_reload_successful 0") {
			t.Errorf("%s: a start does not report it", why)
		}
		check(t, os.WriteFile(file, []byte("\ufeff"+strings.ReplaceAll(good, "\n", "\r\n")), 0o600))
		s.reloads(0)
	}
	check(t, os.Remove(file))
	s.reloads(0)
	s.isClosed()
	s.stop()
	s.running = start(t, s.file)
	s.hasNoSideDoor()
}

// proxyTo forwards only what is below /hv. It removes the path removed, and replaces the header Host.
func proxyTo(target, removed string, transport http.RoundTripper) http.Handler {
	proxy := http.StripPrefix(removed, &httputil.ReverseProxy{
		Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(must(url.Parse(target))) },
	})
	mux := http.NewServeMux()
	mux.Handle("/hv/", proxy)
	mux.Handle("/hv", proxy)
	return mux
}

// worksBelow uses the console at origin/hv with a browser that has signed in.
func (b *browser) worksBelow(origin string) {
	b.t.Helper()
	if len(b.client.Jar.Cookies(must(url.Parse(origin+"/other/")))) > 0 {
		b.t.Error("the proxy's other sites get the cookie")
	}
	b.open(origin+"/hv").submit("Pause recovery", url.Values{"reason": {`see href="/x"`}, "expires_in": {"1h"}}).shows("href=&#34;/x")
	for _, path := range []string{
		"/", "/incidents", "/vms/hv-lab/SQL01", "/vms/hv-lab/SQL01/charts", "/nodes/hv-lab/HV1", "/reports", "/maintenance", "/silences",
		"/preflight", "/runbooks/SQLServerDown", "/login",
	} {
		b.open(origin + "/hv" + path).shows("Signed in")
		for _, attribute := range regexp.MustCompile(`([\w-]+)=["'](/[^"']*)`).FindAllStringSubmatch(b.page, -1) {
			if attribute[1] != "value" && !strings.HasPrefix(attribute[2], "/hv/") {
				b.t.Errorf("%s has %s", path, attribute[0])
			}
		}
	}
	b.submit("Sign out", url.Values{}).shows("Sign in")
}

func TestAPathBehindAProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, removed := range map[string]string{"keeps the path": "", "removes the path": "/hv"} {
		t.Run("external-url, "+name, func(t *testing.T) {
			proxy := httptest.NewUnstartedServer(nil)
			defer proxy.Close()
			_, file := newLab(t, "")
			p := startAt(t, file, "http://"+proxy.Listener.Addr().String()+"/hv")
			proxy.Config.Handler = proxyTo(p.url, removed, &http.Transport{DisableKeepAlives: true})
			proxy.Start()
			newBrowser(t, proxy.Client().Transport).open(proxy.URL+"/hv/login").signIn("ada", approverToken).worksBelow(proxy.URL)
			if !p.shows("/api/v1/overview", "SQL01") {
				t.Error("a local command needs the path")
			}
		})
		t.Run("shared, "+name, func(t *testing.T) {
			s := share(t, "https://ops.corp.example/hv/")
			proxy := httptest.NewTLSServer(proxyTo("https://ops.corp.example", removed, s.transport()))
			defer proxy.Close()
			b := newBrowser(t, proxy.Client().Transport)
			b.open(proxy.URL+"/hv/incidents").signIn("grace", s.password).shows("Found:").worksBelow(proxy.URL)
		})
	}
}

func TestReloadSaysWhatChanged(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	chat, _ := hookServer(t)
	_, file := newLab(t, "notify: {news: {webhook_configs: [{url: '"+chat+"/SECRET'}]}}\n")
	s := &sharedSite{running: start(t, file), t: t}
	contains(t, s.reloads(0), file, "Nothing has changed")
	edits := strings.NewReplacer("SECRET", "SECRET2", "hold: 1s", "hold: 2s", "name: ada", "name: eve")
	text := edits.Replace(string(must(os.ReadFile(file))))
	check(t, os.WriteFile(file, []byte(text), 0o600))
	check(t, os.WriteFile(filepath.Join(filepath.Dir(file), "ada.token"), []byte(approverToken+"SECRET"), 0o600))
	got := s.reloads(0)
	contains(t, got, "notify.news.webhook_configs: changed", "hold: 2s (was 1s)", "[ada]: removed", "[eve]: added", "ada.token: changed")
	if strings.Contains(got, "SECRET") {
		t.Errorf("a secret is shown:\n%s", got)
	}
	check(t, os.WriteFile(file, []byte("one: 1\ntwo: 2\n"+text), 0o600))
	contains(t, s.reloads(1), "\n"+file+":1", "\n"+file+":2")
}

// TestGreetingWarnsOfAnOpenListener has a second --web.listen-address, which the console's URL does not show.
func TestGreetingWarnsOfAnOpenListener(t *testing.T) {
	t.Parallel()
	p := &Program{options: Options{WebExposed: true, WebInClear: true}, receiver: &receiver.Receiver{}, shared: &sharedConsole{}}
	p.options.URL = "http://127.0.0.1:9878"
	p.files.config = &config.Config{}
	greeting := p.Greeting()
	contains(t, greeting, "has no sign-in", "without TLS")
	if strings.Contains(greeting, "only on this machine") {
		t.Error(greeting)
	}
}
