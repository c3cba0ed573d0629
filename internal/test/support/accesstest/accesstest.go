// Package accesstest compares a listener with its table in docs/guides/security.md: who may send which request, under which protection.
package accesstest

import (
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Request is a request of the table.
type Request struct {
	Method, Path string
	Row          string // what the table says about it, because one route can have several rows
}

// ForeignPage is somebody who visits another web site, whose page sends the request. No listener accepts a change from it.
const ForeignPage = "a foreign web page"

// AsForeignPage adds the headers with which a browser names the page.
func AsForeignPage(r *http.Request) {
	r.Header.Set("Origin", "https://evil.example")
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	r.Header.Set("Sec-Fetch-Dest", "document") // a link or a form
}

// Door is a listener.
type Door struct {
	// Table is the heading above its table.
	Table string
	// Routes are those of the code, such as "POST /api/v1/incidents/{id}/ack".
	Routes []string
	// Who lists the words of the table, and for each the people who are meant. Words and people are the test's own.
	Who map[string][]string
	// People are all who ask.
	People []string
	// Enters sends a request as one of them, under the protection of a column, and reports whether it was let in.
	Enters func(r Request, column, person string) bool
}

// row is a row of a table: its requests, and who may send them by column.
type row struct {
	requests []Request
	anyGET   bool // it stands for each GET that has no row of its own
	who      map[string]string
}

var (
	request = regexp.MustCompile("`([A-Z]+) (/[^`]*)`")
	wild    = regexp.MustCompile(`\{(\w+)\}`)
)

// Compare lets everybody send every request under each protection. It fails as well if the code has a route that the table lacks, or the
// other way round.
func Compare(t *testing.T, d Door) {
	t.Helper()
	rows, missing := table(t, d.Table), map[string]bool{}
	for _, r := range d.Routes {
		missing[wild.ReplaceAllStringFunc(r, func(s string) string { return strings.ToUpper(strings.Trim(s, "{}")) })] = true
	}
	if len(rows) == 0 || len(missing) == 0 {
		t.Fatalf("%s: %d rows in docs/guides/security.md, %d routes in the code", d.Table, len(rows), len(missing))
	}
	known := maps.Clone(missing)
	for n := range rows {
		rows[n].requests = slices.DeleteFunc(rows[n].requests, func(r Request) bool {
			route := r.Method + " " + r.Path
			if !known[route] {
				t.Errorf("docs/guides/security.md lists %s, which %s does not have", route, d.Table)
			}
			delete(missing, route)
			return !known[route]
		})
	}
	for n := range rows {
		for _, route := range slices.Sorted(maps.Keys(missing)) {
			if method, path, _ := strings.Cut(route, " "); rows[n].anyGET && method == http.MethodGet {
				rows[n].requests = append(rows[n].requests, Request{Method: method, Path: path})
				delete(missing, route)
			}
		}
	}
	for route := range missing {
		t.Errorf("docs/guides/security.md lacks %s of %s", route, d.Table)
	}
	for _, row := range rows {
		for _, r := range row.requests {
			for column, word := range row.who {
				may, ok := d.Who[word]
				if !ok {
					t.Fatalf("%s %s, %s: the test does not know who %q is", r.Method, r.Path, column, word)
				}
				for _, person := range d.People {
					want := slices.Contains(may, person)
					if person == ForeignPage {
						want = r.Method == http.MethodGet
					}
					if got := d.Enters(r, column, person); got != want {
						t.Errorf("%s %s %s, %s, %s: let in: %t, want %t", r.Method, r.Path, r.Row, column, person, got, want)
					}
				}
			}
		}
	}
}

// table reads the table below a heading. Its first column has the requests, the second their effect, and each other one who may send them.
func table(t *testing.T, heading string) (rows []row) {
	t.Helper()
	root := "."
	for _, err := os.Stat(root + "/go.mod"); err != nil && len(root) < 100; _, err = os.Stat(root + "/go.mod") {
		root += "/.."
	}
	page, err := os.ReadFile(root + "/docs/guides/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	var columns []string
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		switch {
		case !strings.HasPrefix(line, "|") || strings.HasPrefix(line, "|-"):
			continue
		case columns == nil:
			columns = cells
			continue
		case len(cells) != len(columns):
			t.Fatalf("docs/guides/security.md: a row with %d cells, want %d: %s", len(cells), len(columns), line)
		}
		r := row{who: map[string]string{}, anyGET: strings.HasPrefix(cells[0], "`GET` of any")}
		for n := 2; n < len(cells); n++ {
			r.who[strings.ReplaceAll(columns[n], "`", "")] = cells[n]
		}
		for _, m := range request.FindAllStringSubmatch(cells[0], -1) {
			r.requests = append(r.requests, Request{m[1], m[2], cells[0]})
		}
		rows = append(rows, r)
	}
	return rows
}
