package docs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestTheStartIsShort: at 200 words a minute, README takes four minutes, and the start pages for one system less than ten.
func TestTheStartIsShort(t *testing.T) {
	t.Parallel()
	if count := len(strings.Fields(read(t, root+"/README.md"))); count > 800 {
		t.Errorf("README has %d words, want at most 800", count)
	}
	for _, skipped := range []string{"linux.md", "windows.md"} {
		if count := len(strings.Fields(startPath(t, skipped))); count >= 2000 {
			t.Errorf("the start pages without %s have %d words, want fewer than 2,000", skipped, count)
		}
	}
}

// withinTwoClicks lists the files that README links to, and those that these link to.
func withinTwoClicks(t *testing.T) []string {
	t.Helper()
	reached := []string{filepath.Join(root, "README.md")}
	for range 2 {
		for _, p := range slices.Clone(reached) {
			if filepath.Ext(p) != ".md" {
				continue
			}
			for _, m := range link.FindAllStringSubmatch(prose(read(t, p)), -1) {
				if file, _, _ := strings.Cut(m[1], "#"); file != "" && !strings.Contains(file, "://") {
					reached = append(reached, filepath.Join(filepath.Dir(p), file))
				}
			}
		}
	}
	return reached
}

func TestAdministratorsFindAnswersWithinTwoClicks(t *testing.T) {
	t.Parallel()
	near := withinTwoClicks(t)
	for _, q := range []struct{ question, page, answer string }{
		{"Which firewall ports do I open?", "reference/limits.md", "5985"},
		{"Does it work with Windows Server 2016?", "reference/limits.md", "not for 2016"},
		{"Which rights does its account need?", "guides/accounts.md", "Remote Management Users"},
		{"What load does it put on my machines?", "guides/sizing.md", "WMI queries"},
		{"Will it restart a SQL Server that I stopped?", "reference/safety-checks.md", "stopped on purpose: no command"},
		{"Why did it not act?", "guides/questions.md", "hypervigil explain"},
		{"How do I stop it at once?", "guides/questions.md", "hypervigil pause"},
		{"How do I get pages in Teams?", "guides/notifications.md", "msteamsv2_configs"},
		{"How does it log in to my mail server?", "guides/notifications.md", "auth_password_file"},
		{"How do I open the console from my desk?", "start/mail-and-console.md", "hypervigil console share"},
		{"What if I rename or remove a VM?", "guides/discovery.md", "is renamed"},
		{"How do I change its password?", "guides/accounts.md", "## Change a password"},
		{"What is an approver?", "start/how-it-works.md", "| approver |"},
		{"Where is its log on Windows?", "guides/one-program.md", "Get-WinEvent"},
		{"Who may use the console?", "guides/security.md", "--web.config.file"},
		{"How do I go back after an upgrade?", "guides/backup.md", "### Go back"},
	} {
		if !slices.Contains(near, located(q.page)) || !strings.Contains(words(read(t, q.page)), q.answer) {
			t.Errorf("%s README does not lead to %q in %s", q.question, q.answer, q.page)
		}
	}
	for _, p := range pages(t) {
		for _, part := range []string{"start", "guides", "reference", "generated"} {
			if strings.HasPrefix(p, located(part)) && !slices.Contains(near, p) {
				t.Errorf("docs/README.md lacks %s", p)
			}
		}
	}
}
