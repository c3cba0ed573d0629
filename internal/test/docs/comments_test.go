package docs

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// foreignNames are names of Windows, SQL Server and libraries that only comments use.
const foreignNames = `
ApplicationReady AutomaticCriticalErrorActionTimeout CancelClusterGroupOperation CauClusterRole CbtHardeningLevel CimChildJobBase
EnumDependentServices EnumerationMode EnumerationTimeoutms EventCreate FailureActionsOnNonCrashFailures FlushFileBuffers
FullyQualifiedErrorId InitiateShutdown InvokeCauRunCommand IsWsManQuotaReached LooksAlivePollInterval MaxBatchItems MaxEnvelopeSizekb
MaxTimeoutms MaxTokenSize MoveToNewNode NotMonitoredInCluster OnFreeze PendingTimeout RebootTimeoutMinutes RemoteManagement
SqlServerRestart SupportArticles TimeBeforeRemoval TimeoutValue VolumeBackupInProgress dwCheckPoint dwWaitHint lpServiceName lpStrings
ApiGetGroupState ClusteredVmState GetParameter PerfCounters PerformanceCounter
AfterFuncs ClientHello DevTools GitHub GoStringer IsSingleQuote OpenStack PsSuspend ReaderFrom ServerHello SqlClient TextMarshaler
WinEvent WinRb AvoidPlacement ConnectionOptions UserName readKeytab
ControlService MsClusterService PerfCounters forStateSample valueFormats
`

// TestCommentsNameWhatExists finds names like FieldHost in comments that the code no longer has.
func TestCommentsNameWhatExists(t *testing.T) {
	t.Parallel()
	words := regexp.MustCompile(`\w+`)
	joined := regexp.MustCompile(`\b[A-Za-z][a-z0-9]+([A-Z][a-z0-9]+)+\b`)
	known := map[string]bool{}
	know := func(text string) {
		for _, w := range words.FindAllString(text, -1) {
			known[w] = true
		}
	}
	know(foreignNames)
	named := map[string]token.Position{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "build" || d.Name() == ".git"):
			return fs.SkipDir
		case filepath.Ext(path) != ".go":
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		file := token.NewFileSet().AddFile(path, -1, len(text))
		var s scanner.Scanner
		s.Init(file, text, nil, scanner.ScanComments)
		for pos, tok, code := s.Scan(); tok != token.EOF; pos, tok, code = s.Scan() {
			if tok != token.COMMENT {
				know(code)
				continue
			}
			for _, name := range joined.FindAllString(code, -1) {
				named[name] = file.Position(pos)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, at := range named {
		if !known[name] {
			t.Errorf("%s: the comment names %s, which the code does not have. If it is not ours, add it to foreignNames",
				strings.TrimPrefix(at.String(), root+string(filepath.Separator)), name)
		}
	}
}
