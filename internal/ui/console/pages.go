package console

import (
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

//go:embed pages
var files embed.FS

// pages are parsed when the package is loaded, so that a broken one cannot reach a user.
var pages = template.Must(parsePages())

// continuation matches the break before a line of a page that begins with a tab. Such a line continues the one above without a space.
var continuation = regexp.MustCompile(`\r?\n\t+`)

func parsePages() (*template.Template, error) {
	paths, err := fs.Glob(files, "pages/*.html")
	if err != nil {
		return nil, err
	}
	all := template.New("").Funcs(funcs())
	for _, path := range paths {
		source, err := files.ReadFile(path)
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(path, "pages/")
		_, err = all.New(name).Parse(continuation.ReplaceAllString(string(source), ""))
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// The style and the script are part of each page, and the security policy allows only these two.
var (
	style  = asset("style.css") + asset("charts.css") + asset("report.css") + asset("manual.css")
	script = asset("script.js") + asset("charts.js")
	policy = "default-src 'none'; img-src data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; style-src " +
		hashOf(style) + "; script-src " + hashOf(script)
)

// indentAndComments matches the indentation of a style or a script, and the comments that have lines of their own.
var indentAndComments = regexp.MustCompile(`(?m)^[ \t]*(//.*|/\*[^*]*\*/)\n|^[ \t]+`)

func asset(name string) string {
	b, err := files.ReadFile("pages/" + name)
	if err != nil {
		panic(err) // a file of our own
	}
	return indentAndComments.ReplaceAllString(string(b), "")
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

func funcs() template.FuncMap {
	return template.FuncMap{
		"css":        func() template.CSS { return template.CSS(style) }, // a file of our own
		"script":     func() template.JS { return template.JS(script) },  // a file of our own
		"icon":       icon,
		"mark":       mark,
		"upper":      overview.Upper,
		"word":       func(s overview.State) string { return overview.Upper(overview.Word(s)) },
		"outcome":    outcome,
		"check":      func(name string) string { return strings.ToUpper(name[:1]) + name[1:] },
		"sentence":   overview.Sentence,
		"hint":       hint,
		"finding":    findingOf,
		"action":     commandMark,
		"actionWord": incident.CommandState.Describe,
		"clock":      func(t time.Time) template.HTML { return moment(t, "clock", "15:04:05") },
		"short":      short,
		"plain":      func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") },
		"since":      func(t, now time.Time) string { return overview.WholeSeconds(now.Sub(t)) },
		"incident":   func(id string) string { return "/incidents/" + url.PathEscape(id) },
		"load":       load,
		"names":      names,
		"node":       nodePath,
		"row":        row,
		"runbook":    runbookLink,
		"program":    func() string { return display.Program },
		"silence":    silencePath,
		"shell":      display.Shell,
		"terms":      overview.TermsOf,
		"unplaced":   unplaced,
		"tight":      tight,
	}
}

// moment is a time that the script shows in the reader's zone.
func moment(t time.Time, style, format string) template.HTML {
	t = t.UTC()
	element := `<time datetime="` + t.Format(time.RFC3339) + `" data-f="` + style + `">` + t.Format(format) + `</time>`
	return template.HTML(element) // only digits and our own words
}

// short shows a time with less detail the further it is from now. Within 12 hours, it leaves out the date. A zero time, or one that
// never comes, is shown as display.EndedByHand.
func short(t, now time.Time) template.HTML {
	switch age := now.Sub(t).Abs(); {
	case t.IsZero() || display.NeverEnds(t, now):
		return display.EndedByHand
	case age < time.Hour:
		return moment(t, "clock", "15:04:05")
	case age < 12*time.Hour:
		return moment(t, "minute", "15:04")
	}
	return moment(t, "day", "2 Jan, 15:04")
}

// mark is the class of a state: its colour and its shape.
func mark(s overview.State, needsOperator bool) string {
	switch s {
	case overview.Down, overview.Alerting, overview.Escalated:
		return "bad"
	case overview.NeedsApproval:
		return "need"
	case overview.Acting, overview.Confirming:
		return "act"
	case overview.Paused:
		return "pause"
	case overview.Degraded, overview.RecoveryOff:
		return "warn"
	case overview.Healed, overview.Done, overview.Healthy:
		return "ok"
	case overview.Blocked, overview.Reported, overview.NotReady, overview.Waiting, overview.Unknown,
		overview.Stopped:
	}
	if needsOperator {
		return "bad"
	}
	return "off"
}

// plainMark is the class of a state that calls no operator by itself.
func plainMark(s overview.State) string { return mark(s, false) }

// outcome is the class of the result of a safety check.
func outcome(o guard.Outcome) string {
	switch o {
	case guard.Pass:
		return "ok"
	case guard.Propose:
		return "need"
	case guard.Hold, guard.Refuse:
		return "off"
	case guard.NotApplicable:
	}
	return ""
}

func commandMark(s incident.CommandState) string {
	switch s {
	case incident.Verified, incident.Observed:
		return "ok"
	case incident.Failed:
		return "bad"
	case incident.Issued:
		return "act"
	case incident.Planned, incident.Unknown:
	}
	return "off"
}

// icon is a dot in the colour of a state, so that a tab in the background shows it.
func icon(s overview.State, needsOperator bool) template.URL {
	const dot = "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E%3Ccircle cx='8' cy='8' r='7' fill='%23"
	return template.URL(dot + colourOf(mark(s, needsOperator)) + "'/%3E%3C/svg%3E") // our own
}

func colourOf(class string) string {
	switch class {
	case "bad":
		return "d33a34" // red
	case "need", "warn":
		return "e07b00" // orange
	case "act":
		return "2f74dd" // blue
	case "ok":
		return "2a9259" // green
	}
	return "7b848a" // grey
}

// hint is what an operator can do. A command at its end is one to copy.
func hint(h guard.Hint) template.HTML {
	escape := template.HTMLEscapeString
	if h.Command == "" {
		return template.HTML(escape(overview.Sentence(h.Text)))
	}
	return template.HTML(escape(overview.Upper(h.Text)) + " <code>" + escape(h.Command) + "</code>")
}

// findingOf renders a finding of preflight, with all details.
func findingOf(f finding.Finding) (template.HTML, error) {
	return finding.HTML(f, finding.Layout{Limit: len(f.Locations), DetailsApart: true}, 2)
}

func vmPath(cluster, vm string) string {
	return "/vms/" + url.PathEscape(cluster) + "/" + url.PathEscape(vm)
}

var units = regexp.MustCompile(`(\d) (%|(?:s|min|h|days|GiB)\b)`)

// tight keeps each number on one line with its unit. It is not for commands, which people copy.
func tight(s string) string { return units.ReplaceAllString(s, "$1\u00a0$2") }

// load is the load of a node in words; what is not known is left out.
func load(n overview.Node) string {
	var parts []string
	if n.CPU != nil {
		parts = append(parts, fmt.Sprintf("CPU %.0f %%", 100**n.CPU))
	}
	if n.MemoryTotal > 0 {
		parts = append(parts, fmt.Sprintf("%.0f %% of memory used", 100-100*float64(n.MemoryFree)/float64(n.MemoryTotal)))
	}
	return strings.Join(parts, " · ")
}

// crumb is a link to a page above this one.
type crumb struct{ Name, Path string }

// frame is what every page has.
type frame struct {
	Title     string
	Section   string // of the navigation
	State     overview.State
	Needs     bool // something needs an operator, or the page shows an error
	Now       time.Time
	User      string // who is signed in; empty if nobody is
	Here      string // the address of this page
	Headline  overview.Headline
	Besides   crumb    // what else needs an operator, and where to read about it
	Buttons   []button // below the headline
	Rejected  []overview.RejectedAccount
	Crumbs    []crumb
	Facts     []template.HTML
	Scope     string   // the VM that a pause from this page covers
	Scopes    []string // the clusters that a form offers as its scope
	Site      overview.Terms
	Dashboard string
	Past      past
	Charts    string // the address of the charts that the page loads
	// These say whether the console has a page for preflight, silences and maintenance.
	Preflight, Silences, Maintains bool

	Word     string // replaces the usual word for the state, unless it is empty
	Wordless bool   // a card below the headline shows the state
}

func (c *console) frame(r *http.Request, section string, h overview.Headline) frame {
	f := frame{
		Title:     h.Title,
		Section:   section,
		State:     h.State,
		Needs:     h.NeedsOperator,
		Now:       time.Now().UTC(),
		User:      c.user(r),
		Here:      r.URL.RequestURI(),
		Headline:  h,
		Site:      c.terms(),
		Preflight: c.Preflight != nil,
		Silences:  c.Silences != nil,
		Maintains: c.Muting != nil,
	}
	isStranger := r.Context().Value(strangerKey{}) != nil
	if !isStranger { // a stranger must not keep the ledger busy
		f.Past = c.past(r.Context(), time.Now())
	}
	return f
}

func (c *console) terms() overview.Terms {
	if c.State == nil { // a standby
		return overview.Terms{}
	}
	return overview.SiteTerms(c.State().Config)
}

// callOperator says below the headline that something else needs an operator. The icon shows its state.
func (f *frame) callOperator(about crumb, state overview.State) {
	f.Besides = about
	f.State = state
	f.Needs = true
}

// StateWord is the state for the headline; empty if the page says it already.
func (f frame) StateWord() string {
	titleSaysIt := f.Headline.Repeats.State || f.Headline.State == overview.Healthy || f.Section == "preflight"
	if titleSaysIt || f.Wordless {
		return ""
	}
	return overview.Upper(cmp.Or(f.Word, overview.Word(f.Headline.State)))
}

// manualTemplate shows a page of the manual. Its commands are fitted in the Markdown, or not at all.
const manualTemplate = "manual.html"

func (c *console) render(w http.ResponseWriter, code int, name string, data any) {
	var b strings.Builder
	if err := pages.ExecuteTemplate(&b, name, data); err != nil {
		level.Error(c.Logger).Log("msg", "page not rendered", "page", name, "err", err)
		http.Error(w, "cannot show the page; see Hypervigil's log", http.StatusInternalServerError)
		return
	}
	page := b.String()
	if name != manualTemplate {
		page = c.fitCommands(page)
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", policy)
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, page)
}

// setRefreshHeader lets a display without script update the page: ?refresh=10.
func setRefreshHeader(w http.ResponseWriter, r *http.Request) {
	if s, err := strconv.Atoi(r.URL.Query().Get("refresh")); err == nil && s > 0 {
		w.Header().Set("Refresh", strconv.Itoa(max(s, 2)))
	}
}

type messagePage struct {
	frame
	Text, Back, Button string
}

// message shows a sentence instead of a page.
func (c *console) message(w http.ResponseWriter, r *http.Request, code int, title, text, back string) {
	f := c.frame(r, "", overview.Headline{Title: title, State: overview.Unknown})
	f.Needs = code >= http.StatusBadRequest
	f.Here = back
	button := "Back"
	if strings.HasPrefix(back, "/login") {
		button = "Sign in"
	}
	c.render(w, code, "message.html", messagePage{frame: f, Text: overview.Sentence(text), Back: back, Button: button})
}

type incidentsPage struct {
	frame
	Query        string
	List         []overview.Cause
	Newer, Older string
}

// incidentsPerPage is how many incidents one page lists.
const incidentsPerPage = 50

func (c *console) incidentsPage(w http.ResponseWriter, r *http.Request) {
	s := c.State()
	now := time.Now()
	query := strings.TrimSpace(r.FormValue("q"))
	all := newestFirst(s)
	if query != "" {
		words := strings.Fields(strings.ToLower(query))
		all = slices.DeleteFunc(all, func(i incident.Incident) bool { return !hasWords(s, &i, words, now) })
	}
	from, _ := strconv.Atoi(r.FormValue("from"))
	from = min(max(from, 0), len(all))
	to := min(from+incidentsPerPage, len(all))
	kept := overview.WholeSeconds(s.Config.Receiver.Retention.Closed)
	found := fmt.Sprintf("Found: %d, the newest first. Closed ones are kept for %s.", len(all), kept)
	p := incidentsPage{Query: query, frame: c.frame(r, "incidents", overview.Headline{Title: "Incidents", Text: found})}
	for n := range all[from:to] {
		p.List = append(p.List, overview.One(s, &all[from+n], now))
	}
	page := func(from int) string {
		return "/incidents?" + url.Values{"q": {query}, "from": {strconv.Itoa(from)}}.Encode()
	}
	if from > 0 {
		p.Newer = page(max(0, from-incidentsPerPage))
	}
	if to < len(all) {
		p.Older = page(to)
	}
	c.render(w, http.StatusOK, "incidents.html", p)
}

// hasWords reports whether a search finds an incident. The words are in small letters.
func hasWords(s *incident.State, i *incident.Incident, words []string, now time.Time) bool {
	state, _ := overview.Classify(i, now)
	fields := []string{i.ID, i.Cluster, i.VM.Name, i.Instance, string(i.Fault), overview.Word(state), overview.Title(s, i)}
	text := strings.ToLower(strings.Join(fields, " "))
	for _, word := range words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}
