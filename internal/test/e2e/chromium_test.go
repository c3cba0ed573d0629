//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// tab is a tab of a headless Chromium, which tests operate by the words on buttons and fields. The commands are those
// of the Chrome DevTools Protocol, each as JSON that ends with a zero byte.
type tab struct {
	t       *testing.T
	in      *os.File
	out     *bufio.Reader
	id      int
	session string
	took    int // screenshots
}

func newTab(t *testing.T) *tab {
	t.Helper()
	// If Chromium were killed at the end of the test, its other processes would still write to its folder while that is deleted.
	ctx, kill := context.WithCancel(context.WithoutCancel(t.Context()))
	cmd := exec.CommandContext(ctx, external.Need(t, "chromium"), "--headless=new", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
		"--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*",
		"--remote-debugging-pipe", "--user-data-dir="+t.TempDir())
	theirs, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	out, answers, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.ExtraFiles = []*os.File{theirs, answers} // 3 and 4, where Chromium reads and writes
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	answers.Close()
	b := &tab{t: t, in: in, out: bufio.NewReader(out)}
	t.Cleanup(func() {
		in.Close() // ends Chromium
		late := time.AfterFunc(10*time.Second, kill)
		_ = cmd.Wait()
		late.Stop()
		kill()
		out.Close()
	})
	var made struct{ TargetID, SessionID string }
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &made)
	b.call("Target.attachToTarget", map[string]any{"targetId": made.TargetID, "flatten": true}, &made)
	b.session = made.SessionID
	return b
}

// call sends a command that must succeed, and reads its result.
func (t *tab) call(method string, params, result any) {
	t.t.Helper()
	if err := t.send(method, params, result); err != nil {
		t.t.Fatalf("%s: %v", method, err)
	}
}

// send sends a command and reads its result. Events are ignored.
func (t *tab) send(method string, params, result any) error {
	t.id++
	command := map[string]any{"id": t.id, "method": method, "params": params}
	if t.session != "" {
		command["sessionId"] = t.session
	}
	text, err := json.Marshal(command)
	if err != nil {
		return err
	}
	if _, err := t.in.Write(append(text, 0)); err != nil {
		return err
	}
	for {
		line, err := t.out.ReadBytes(0)
		if err != nil {
			return err
		}
		var answer struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		if err := json.Unmarshal(line[:len(line)-1], &answer); err != nil {
			return err
		}
		switch {
		case answer.ID != t.id:
			continue
		case answer.Error != nil:
			return errors.New(answer.Error.Message)
		case result == nil:
			return nil
		}
		return json.Unmarshal(answer.Result, result)
	}
}

// pageChanged are Chromium's errors for an expression that was on its way when the next page arrived.
var pageChanged = []string{
	"Inspected target navigated or closed",
	"Execution context was destroyed.",
	"Cannot find default execution context",
}

// eval runs an expression in the page, or in the next page if that arrives first. Its result may be empty while a page loads.
func (t *tab) eval(code string) string {
	t.t.Helper()
	var answer struct{ Result struct{ Value any } }
	var err error
	await(t.t, 2*time.Minute, "a page that stays", func() bool {
		err = t.send("Runtime.evaluate", map[string]any{"expression": code, "returnByValue": true}, &answer)
		return err == nil || !slices.Contains(pageChanged, err.Error())
	})
	if err != nil {
		t.t.Fatalf("%s: %v", code, err)
	}
	if answer.Result.Value == nil {
		return ""
	}
	return fmt.Sprint(answer.Result.Value)
}

func (t *tab) open(url string) {
	t.t.Helper()
	t.call("Page.navigate", map[string]any{"url": url}, nil)
}

func (t *tab) width(pixels int) {
	t.t.Helper()
	t.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": pixels, "height": 900, "deviceScaleFactor": 1, "mobile": pixels < 600}, nil)
}

// sees waits until the page shows a text.
func (t *tab) sees(text string) {
	t.t.Helper()
	if !t.shows(text, 2*time.Minute) {
		t.t.Fatalf("%q did not come on the page, which shows:\n%s", text, t.eval("document.body?.innerText"))
	}
}

// shows reports whether the page shows a text within a time.
func (t *tab) shows(text string, within time.Duration) bool {
	t.t.Helper()
	for began := time.Now(); time.Since(began) < within; time.Sleep(50 * time.Millisecond) {
		if strings.Contains(t.eval("document.body?.innerText"), text) {
			return true
		}
	}
	return false
}

// click waits for a button, link or summary in the page's main part that begins with a text, and clicks it.
func (t *tab) click(text string) {
	t.t.Helper()
	t.do(fmt.Sprintf("click %q", text), `[...document.querySelectorAll("main a, main button, main summary")]
		.find((e) => e.checkVisibility() && !e.disabled && e.textContent.trim().startsWith(%s))`, "e.click()", text)
}

// fill waits for a field with a label, and for the option of a list, and writes or chooses a value.
func (t *tab) fill(label, value string) {
	t.t.Helper()
	set, err := json.Marshal(value)
	if err != nil {
		t.t.Fatal(err)
	}
	t.do(fmt.Sprintf("fill in %q", label), `[...document.querySelectorAll("label")]
		.find((e) => e.checkVisibility() && e.textContent.trim().startsWith(%s))?.control`,
		"const v = "+string(set)+`; if (e.options && ![...e.options].some((o) => o.value === v)) return "";
			e.focus(); e.value = v; for (const n of ["input", "change"]) e.dispatchEvent(new Event(n, { bubbles: true }))`, label)
}

func (t *tab) do(what, find, act, text string) {
	t.t.Helper()
	quoted, err := json.Marshal(text)
	if err != nil {
		t.t.Fatal(err)
	}
	await(t.t, 2*time.Minute, what, func() bool {
		return t.eval(`(() => { const e = document.readyState === "complete" && `+fmt.Sprintf(find, quoted)+`; if (!e) return ""; `+act+`; return "done" })()`) == "done"
	})
}

// shoot takes pictures of the page, wide and narrow, light and dark, if HYPERVIGIL_SCREENSHOTS names a folder for them. Nothing may be wider
// than a phone.
func (t *tab) shoot(name string) {
	t.t.Helper()
	defer t.width(1280)
	await(t.t, 2*time.Minute, "the whole page", func() bool { return t.eval("document.readyState") == "complete" })
	for _, pixels := range []int{1280, 390} {
		t.width(pixels)
		if got := t.eval("document.documentElement.scrollWidth"); got != fmt.Sprint(pixels) {
			t.t.Errorf("%s: the page is %s pixels wide on a screen of %d", name, got, pixels)
		}
		if got := t.eval(`[...document.querySelectorAll("td")].filter((e) => e.checkVisibility() && e.offsetWidth < 50).map((e) => e.textContent).join()`); got != "" {
			t.t.Errorf("%s: on a screen of %d pixels, a table has no room for %q", name, pixels, got)
		}
		for _, scheme := range []string{"light", "dark"} {
			folder := os.Getenv("HYPERVIGIL_SCREENSHOTS")
			if folder == "" {
				continue
			}
			t.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]string{"name": "prefers-color-scheme", "value": scheme}}}, nil)
			var picture struct{ Data string }
			t.call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &picture)
			png, err := base64.StdEncoding.DecodeString(picture.Data)
			if err == nil {
				err = os.WriteFile(filepath.Join(folder, fmt.Sprintf("%02d-%s-%d-%s.png", t.took, name, pixels, scheme)), png, 0o600)
			}
			if err != nil {
				t.t.Fatal(err)
			}
		}
	}
	t.took++
}
