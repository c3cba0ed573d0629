package secrets

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	"github.com/hypervigil/hypervigil/receiver"
)

// field is a setting of hypervigil.yml: names of mappings, and 0 for the first element of a list.
type field []any

func (f field) String() string { return strings.Trim(fmt.Sprint([]any(f)), "[]") }

// fields lists all settings with a single value below a type.
func fields(t reflect.Type, at field) []field {
	below := func(t reflect.Type, key any) []field { return fields(t, append(slices.Clone(at), key)) }
	switch {
	case t == reflect.TypeFor[config.Alertmanager]():
		return append(below(reflect.TypeFor[string](), "url"), fields(reflect.TypeFor[promconfig.HTTPClientConfig](), at)...)
	case t.Kind() == reflect.Pointer:
		return fields(t.Elem(), at)
	case t == reflect.TypeFor[promconfig.URL]():
		return []field{at}
	case t.Kind() == reflect.Slice:
		return below(t.Elem(), 0)
	case t.Kind() == reflect.Map:
		return below(t.Elem(), "standard")
	case t == reflect.TypeFor[promconfig.Headers]():
		return fields(reflect.TypeFor[map[string]promconfig.Header](), at)
	case t.Kind() != reflect.Struct:
		return []field{at}
	}
	var all []field
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case options == "inline":
			all = append(all, fields(f.Type, at)...)
		case name != "" && name != "-":
			all = append(all, below(f.Type, name)...)
		}
	}
	return all
}

// with returns a copy of a YAML tree with another value of a setting.
func with(tree any, f field, value any) any {
	if len(f) == 0 {
		return value
	}
	if key, ok := f[0].(string); ok {
		old, _ := tree.(map[string]any)
		next := map[string]any{}
		for k, v := range old {
			next[k] = v
		}
		next[key] = with(old[key], f[1:], value)
		return next
	}
	old, _ := tree.([]any)
	next := slices.Clone(old)
	if len(next) == 0 {
		next = []any{nil}
	}
	next[0] = with(next[0], f[1:], value)
	return next
}

// planted finds a planted secret. The YAML decoder shows only the first seven characters of a value.
var planted = regexp.MustCompile(`hid\d{4}`)

// planter gives out secrets that all differ.
type planter struct {
	t  *testing.T
	as []string // what each of them is
}

func (p *planter) secret(as string) string {
	p.as = append(p.as, as)
	return fmt.Sprintf("hid%04d", len(p.as)-1)
}

// look reports each planted secret in a text.
func (p *planter) look(where, text string) {
	p.t.Helper()
	for _, s := range slices.Compact(slices.Sorted(slices.Values(planted.FindAllString(text, -1)))) {
		n, _ := strconv.Atoi(strings.TrimPrefix(s, "hid"))
		at := strings.Index(text, s)
		p.t.Errorf("%s shows %s: …%s…", where, p.as[n], text[max(0, at-100):min(len(text), at+40)])
	}
}

// fixture is the lab with a configuration that has a secret wherever one is allowed.
type fixture struct {
	*planter
	config, address string // the address is that of all other servers in the configuration
	tree            any
}

// check writes a configuration, and checks it as both programs do.
func (f *fixture) check(tree any) error {
	f.t.Helper()
	write(f.t, f.config, tree)
	of, err := exporter.Check(f.config)
	ofReceiver, receiverErr := receiver.Check(f.config)
	f.look("a warning", strings.Join(append(of, ofReceiver...), "\n"))
	return errors.Join(err, receiverErr)
}

func write(t *testing.T, path string, tree any) {
	t.Helper()
	b, err := yaml.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// file writes a URL with a secret into a file of its own, and returns its path. As a whole, it is also a password or token.
func (f *fixture) file(as string) string {
	path := filepath.Join(f.t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte("http://"+f.address+"/"+f.secret("the file of "+as)), 0o600); err != nil {
		f.t.Fatal(err)
	}
	return path
}

// plant puts secrets into a setting in each way that somebody could try, looks for them in the errors, and keeps the first one that is allowed.
func (f *fixture) plant(where field) {
	f.t.Helper()
	ways := []any{
		"http://ada:" + f.secret("the password in the URL "+where.String()) + "@" + f.address + "/x",
		"http://" + f.address + "/x?key=" + f.secret("the query of the URL "+where.String()),
	}
	// A setting that accepts any word is a name, and shown. Only the options for HTTP clients have free text that is secret.
	options := slices.Contains(where, any("alertmanagers")) || slices.Contains(where, any("prometheus"))
	named := !options && (f.check(with(f.tree, where, "word")) == nil || f.check(with(f.tree, where, "base.dbo.word")) == nil)
	if strings.HasSuffix(where.String(), "_file") || slices.Contains(where, any("files")) {
		ways = append(ways, f.file(where.String()))
	} else if options && where[len(where)-1] != "url" {
		ways = append(ways, f.secret("the text "+where.String()))
	}
	for _, way := range ways {
		next := with(f.tree, where, way)
		err := f.check(next)
		if err == nil && !named {
			f.tree = next
			return
		}
		if err != nil {
			f.look("an error", err.Error())
		}
	}
}

// sections are settings that are valid only together.
func (f *fixture) sections() {
	f.t.Helper()
	url := "http://" + f.address
	for _, of := range []struct {
		at    field
		value any
	}{
		{field{"credentials", "standard"}, map[string]any{"username": "ada", "password_file": f.file("a credential")}},
		{field{"receiver", "alertmanagers"}, []any{map[string]any{"url": url, "oauth2": map[string]any{
			"client_id": "hypervigil", "token_url": url + "/token", "client_secret_file": f.file("oauth2"),
		}}}},
		{field{"receiver", "prometheus"}, map[string]any{"url": url, "basic_auth": map[string]any{"username": "ada", "password_file": f.file("basic_auth")}}},
		{field{"receiver", "approvers"}, []any{map[string]any{"name": "ada", "token_file": f.file("an approver")}}},
	} {
		f.tree = with(f.tree, of.at, of.value)
		if err := f.check(f.tree); err != nil {
			f.t.Fatal(err)
		}
	}
}

// routes finds the pages and the parts of the API that can be read.
func routes(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../../ui/console/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no source of the console: %v", err)
	}
	var all []string
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`"GET (/\S*)"`).FindAllStringSubmatch(string(b), -1) {
			all = append(all, strings.NewReplacer("{$}", "", "{cluster}", "hv-lab", "{vm}", "SQL01", "{id}", "one").Replace(m[1]))
		}
	}
	return all
}

// TestNoSecretIsShown plants a different secret in each setting of hypervigil.yml that can contain or name one. It looks for them in errors and
// warnings, in the logs, pages, metrics and APIs of both programs, in the output of hypervigilctl, and in all files that the receiver writes.
func TestNoSecretIsShown(t *testing.T) { // the commands keep rejected passwords in the user's cache folder
	if testing.Short() {
		t.Skip("it runs every program against the lab")
	}
	ostest.CacheDir(t)
	others := httptest.NewServer(http.NotFoundHandler())
	defer others.Close()
	l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ledger := filepath.Join(t.TempDir(), "ledger.db")
	s := &fixture{planter: &planter{t: t}, address: strings.TrimPrefix(others.URL, "http://")}
	if s.config, err = l.Config(lab.ConfigOptions{Alertmanagers: []string{others.URL}, LedgerPath: ledger, HoldOff: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, &s.tree); err != nil {
		t.Fatal(err)
	}
	s.sections()
	for _, f := range fields(reflect.TypeFor[config.Config](), nil) {
		s.plant(f)
	}
	write(t, s.config, s.tree)
	if b, err := os.ReadFile(s.config); err != nil || !regexp.MustCompile(`(?s)endpoint_params:\s+standard: \S*hid.*http_headers:.*values:\s+- \S*hid`).Match(b) || !strings.Contains(string(b), "?key=hid") {
		t.Fatalf("the secrets were not planted: %v\n%s", err, b)
	}

	var seen output
	logger := log.NewLogfmtLogger(&seen)
	e, err := exporter.New(exporter.Options{ConfigFile: s.config, Logger: logger, Registry: prometheus.NewRegistry(), Storage: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(context.WithoutCancel(t.Context()))
	r, err := receiver.New(receiver.Options{ConfigFile: s.config, Logger: logger, Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	console := httptest.NewServer(r.Web())
	defer console.Close()

	query := func(h http.Handler, method, page, body string) string {
		w, request := httptest.NewRecorder(), httptest.NewRequest(method, page, strings.NewReader(body))
		request.Host, request.RemoteAddr = "127.0.0.1", "127.0.0.1:1"
		h.ServeHTTP(w, request)
		s.look(page, w.Body.String()+fmt.Sprint(w.Header()))
		return w.Body.String()
	}
	query(r.Web(), http.MethodPost, "/api/v1/pauses", `{"owner":"ada","reason":"patching"}`) // a step for the recording
	for _, page := range routes(t) {
		query(r.Web(), http.MethodGet, page, "")
	}
	for _, page := range []string{"/", "/metrics"} {
		query(e.Handler(), http.MethodGet, page, "")
	}
	for module, target := range map[string]string{"application": "hv-lab/SQL01", "mssql_availability": "hv-lab/SQL01/MSSQLSERVER", "hyperv": "hv-lab/HV1"} {
		query(e.Handler(), http.MethodGet, "/sd?module="+module, "")
		if got := query(e.Handler(), http.MethodGet, "/probe?debug=true&module="+module+"&target="+target, ""); !strings.Contains(got, "# configuration") {
			t.Errorf("%s of %s: %s", module, target, got)
		}
	}
	for _, command := range []string{ // "generate" writes the options for HTTP clients into Prometheus' own file, which needs them
		"config check " + s.config, "preflight --config=" + s.config, "budget --config=" + s.config, "status", "incidents", "pauses", "audit export", "replay --since=1h", "explain SQL01",
	} {
		args := strings.Fields(command)
		if !strings.Contains(command, s.config) {
			args = append(args, "--receiver.url="+console.URL)
		}
		var out bytes.Buffer
		if code := ctl.Run(t.Context(), args, &out, &out); out.Len() == 0 || strings.Contains(out.String(), "--help") {
			t.Errorf("hypervigilctl %s: %d, %s", command, code, &out)
		}
		s.look("hypervigilctl "+command, out.String())
	}
	stop()
	if err := errors.Join(<-ended, r.Close()); err != nil {
		t.Error(err)
	}
	s.look("a log", seen.String())
	s.stored(filepath.Dir(ledger))
}

// stored looks through all files of the receiver.
func (f *fixture) stored(dir string) {
	recorded := false
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if strings.HasSuffix(path, ".gz") {
			recorded = true
			in, err := gzip.NewReader(bytes.NewReader(b))
			if err != nil {
				return err
			}
			if b, err = io.ReadAll(in); err != nil {
				return err
			}
		}
		f.look(filepath.Base(path), string(b))
		return nil
	})
	if err != nil || !recorded {
		f.t.Errorf("recorded for replay: %v, %v", recorded, err)
	}
}

// output is a log that several goroutines write.
type output struct {
	mu sync.Mutex
	strings.Builder
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.Builder.Write(b)
}

// TestNoErrorOfTheWebConfigurationShowsASecret, which the YAML decoder would quote.
func TestNoErrorOfTheWebConfigurationShowsASecret(t *testing.T) {
	t.Parallel()
	p, path := &planter{t: t}, filepath.Join(t.TempDir(), "web.yml")
	for _, f := range fields(reflect.TypeFor[web.Config](), nil) {
		for _, value := range []any{p.secret(f.String()), []any{p.secret("a list as " + f.String())}} {
			write(t, path, with(nil, f, value))
			if err := display.YAMLError(web.Validate(path)); err != nil && !strings.HasPrefix(err.Error(), "unknown ") { // cipher, curve or version
				p.look("an error", err.Error())
			}
		}
	}
	if len(p.as) < 20 {
		t.Errorf("only %d secrets were planted", len(p.as))
	}
}
