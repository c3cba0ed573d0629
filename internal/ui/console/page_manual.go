package console

import (
	"fmt"
	"html/template"
	"net/http"
	"path"
	"strings"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/ui/docpage"
)

// manualIndex is the first page of the manual, and alertsIndex the list of all runbooks.
const (
	manualIndex = "README.md"
	alertsIndex = "generated/alerts.md"
)

// addManual adds the runbooks and the manual of this version. They need no state, so a receiver that stands by serves them too.
func (c *console) addManual(mux *http.ServeMux) {
	mux.HandleFunc("GET "+installation.RunbooksPath+"{alert}", c.runbookPage)
	mux.HandleFunc("GET "+docpage.Path+"{file...}", c.manualFile)
}

type manualPage struct {
	frame
	Body template.HTML
}

// runbookPage also accepts the name of the runbook's file, which is what "generate rules --runbook-url" links to.
func (c *console) runbookPage(w http.ResponseWriter, r *http.Request) {
	alert := strings.TrimSuffix(r.PathValue("alert"), ".md")
	markdown, ok := docs.Runbook(alert)
	if !ok {
		text := fmt.Sprintf("this version has no runbook for the alert %q", display.Cut(alert, 80))
		c.message(w, r, http.StatusNotFound, "Runbook not found", text, docpage.Route(alertsIndex))
		return
	}
	c.renderMarkdown(w, r, "runbooks/"+alert+".md", c.installation().FitRunbook(markdown))
}

// manualFile serves a page of the manual, or a script or an example as text. Its commands stay as they are, because the manual also
// describes other installations.
func (c *console) manualFile(w http.ResponseWriter, r *http.Request) {
	file := r.PathValue("file")
	if file == "" {
		file = manualIndex
	}
	content, err := docs.Manual.ReadFile(file)
	switch {
	case err != nil:
		text := fmt.Sprintf("the manual of this version has no page %q", display.Cut(file, 80))
		c.message(w, r, http.StatusNotFound, "Page not found", text, docpage.Path)
	case path.Ext(file) == ".md":
		c.renderMarkdown(w, r, file, string(content))
	default:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = w.Write(content) // an error means that the client has gone
	}
}

func (c *console) renderMarkdown(w http.ResponseWriter, r *http.Request, file, markdown string) {
	page, err := docpage.Render(file, markdown)
	if err != nil {
		c.message(w, r, http.StatusInternalServerError, "Page not shown", err.Error(), "/")
		return
	}
	f := c.frame(r, "manual", overview.Headline{Title: page.Title})
	f.Crumbs = []crumb{{"Manual", docpage.Path}, {"Alerts", docpage.Route(alertsIndex)}}
	c.render(w, http.StatusOK, manualTemplate, manualPage{frame: f, Body: page.Body})
}

// runbookLink returns where the console leads to for the runbook of an alert; empty if there is none.
func runbookLink(a overview.Alert) string {
	if installation.HasOwnRunbook(a.Name, a.Runbook) {
		return installation.RunbooksPath + a.Name
	}
	return a.Runbook
}
