package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
)

// auditHeader has the number and the hash of the last entry of an exported audit log (internal/ui/console).
const auditHeader = "X-Hypervigil-Audit-Head"

// addAudit adds the commands below "audit".
func (l *commandLine) addAudit(ctx context.Context) {
	group := l.app.Command("audit", "Commands for the audit log, which records every decision.")
	l.addAuditExport(ctx, group)
	l.addAuditVerify(ctx, group)
}

func (l *commandLine) addAuditExport(ctx context.Context, group *kingpin.CmdClause) {
	export := l.receiver.flags(group.Command("export", "Write the audit log as JSON lines, and verify it."))
	out := export.Flag("out", "File to create. Default: standard output.").String()
	examples(export, "audit export --out audit.jsonl")
	l.withReceiver(export, func(a *api) error {
		if *out == "" {
			return a.exportAuditLog(ctx, l.stdout, l.stderr)
		}
		f, err := os.OpenFile(*out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // never overwrites an older export
		if err != nil {
			return err
		}
		err = errors.Join(a.exportAuditLog(ctx, f, l.stdout), f.Sync(), f.Close())
		if err != nil && isEmptyFile(*out) {
			return errors.Join(err, os.Remove(*out)) // the empty file would block the next export
		}
		return err
	})
}

func isEmptyFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == 0
}

func (l *commandLine) addAuditVerify(ctx context.Context, group *kingpin.CmdClause) {
	verify := l.receiver.flags(group.Command("verify", "Check that no line of an exported audit log was changed, removed, moved or added."))
	file := verify.Arg("file", "Exported audit log.").Required().String()
	head := verify.Flag("head", "Expected hash of the last line, as printed by an earlier export. Needed to detect lines that are missing "+
		"at the end.").String()
	live := verify.Flag("live", "Compare the file with the audit log of the running Hypervigil, too.").Bool()
	examples(verify, "audit verify audit.jsonl --live")
	l.run[verify.FullCommand()] = func() error {
		report, err := verifyFile(*file, *head, l.stdout)
		if err != nil {
			return err
		}
		if *live {
			a, err := l.receiver.client()
			if err != nil {
				return err
			}
			return a.compareAuditLog(ctx, report, l.stdout)
		}
		if *head == "" {
			_, err = fmt.Fprintln(l.stdout, "use --head or --live to detect lines that are missing at the end")
		}
		return err
	}
}

// openAuditLog opens the receiver's audit log, and returns the hash of its last entry.
func (a *api) openAuditLog(ctx context.Context) (body io.ReadCloser, head string, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, a.base.JoinPath("api", "v1", "audit").String(), nil)
	if err != nil {
		return nil, "", err
	}
	streaming := *a.client
	streaming.Timeout = 0 // the log can be long; the user can interrupt the download
	resp, err := streaming.Do(r)
	if err != nil {
		return nil, "", a.unreached(err)
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		out, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer)) // the status is reported anyway
		return nil, "", fmt.Errorf("ask Hypervigil: %s: %s", resp.Status, complaint(out))
	}
	_, head, ok := strings.Cut(resp.Header.Get(auditHeader), " ")
	if !ok {
		resp.Body.Close()
		return nil, "", fmt.Errorf("the response of %s has no header %s; check that this is the URL of Hypervigil's console",
			a.base.Redacted(), auditHeader)
	}
	return resp.Body, head, nil
}

// exportAuditLog writes the audit log to w and verifies it at the same time. The result goes to status.
func (a *api) exportAuditLog(ctx context.Context, w, status io.Writer) error {
	body, head, err := a.openAuditLog(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	report, err := audit.Verify(io.TeeReader(body, w), audit.Expect{Head: head})
	if err != nil {
		return fmt.Errorf("verify Hypervigil's audit log: %w", err)
	}
	_, err = fmt.Fprintf(status, "exported entries %d to %d; hash of the last entry: %s\n", report.First, report.Last, report.Head)
	return err
}

// verifyFile checks an exported audit log.
func verifyFile(file, head string, w io.Writer) (audit.Report, error) {
	f, err := os.Open(file)
	if err != nil {
		return audit.Report{}, err
	}
	defer f.Close()
	report, err := audit.Verify(f, audit.Expect{Head: head})
	if err != nil {
		return report, fmt.Errorf("%s: %w", file, err)
	}
	if report.Last == 0 {
		return report, fmt.Errorf("%s has no entries", file)
	}
	_, err = fmt.Fprintf(w, "%s is complete: entries %d to %d, last hash %s, fingerprint %.0f\n",
		file, report.First, report.Last, report.Head, audit.Fingerprint(report.Head))
	return report, err
}

// compareAuditLog checks that the file and the receiver have the same entries, as far as both have them.
func (a *api) compareAuditLog(ctx context.Context, file audit.Report, w io.Writer) error {
	body, head, err := a.openAuditLog(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	liveHash := "" // the receiver's hash of the entry with which the file ends
	live, err := audit.Verify(body, audit.Expect{Head: head, Each: func(s audit.Seen) error {
		if s.Sequence == file.Last {
			liveHash = s.Hash
		}
		return nil
	}})
	switch {
	case err != nil:
		return fmt.Errorf("verify Hypervigil's audit log: %w", err)
	case live.Last < file.Last:
		return fmt.Errorf("the live audit log ends at entry %d, but the file at entry %d: Hypervigil has lost entries",
			live.Last, file.Last)
	case live.First > file.Last:
		return fmt.Errorf("the live audit log begins at entry %d, after the last entry of the file (%d): there is nothing to compare",
			live.First, file.Last)
	case liveHash != file.Head:
		return fmt.Errorf("entry %d has hash %s in the file and %s in Hypervigil: one of them was changed", file.Last, file.Head, liveHash)
	}
	if live.Last == file.Last {
		return say(w, "Hypervigil has the same entries")
	}
	return say(w, "Hypervigil has the same entries, and %d newer ones", live.Last-file.Last)
}
