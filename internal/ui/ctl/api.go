package ctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// maxAnswer limits the size of a response.
const maxAnswer = 64 << 20

// maxRedirects is how many redirects of one request are followed.
const maxRedirects = 5

// api is a client of one receiver.
type api struct {
	base         *url.URL
	client       *http.Client
	header       http.Header  // of every request
	hasToken     bool         // the connection file names the operator's token
	hasApprovers *atomic.Bool // a response has shown that the receiver has approvers
}

// newAPI returns a client for an address. source is the flag or the setting that gave the address, for the error message.
func newAPI(source, address string, settings promconfig.HTTPClientConfig) (*api, error) {
	base, err := url.Parse(address)
	if err != nil || !isHTTP(base) {
		// The error does not repeat the URL, which may contain a password.
		return nil, errors.New(source + " is not a URL; use http://host:port or https://host:port")
	}
	client, err := promconfig.NewClientFromConfig(settings, program, promconfig.WithDialContextFunc(dial.Untracked))
	if err != nil {
		return nil, fmt.Errorf("use the HTTP client settings: %w", err)
	}
	client.Timeout = requestTimeout
	if settings.FollowRedirects {
		client.CheckRedirect = checkRedirect
	}
	return &api{base: base, client: client, header: http.Header{}, hasApprovers: &atomic.Bool{}}, nil
}

// isHTTP reports whether a URL has a host and the scheme http or https.
func isHTTP(u *url.URL) bool { return u.Host != "" && (u.Scheme == "http" || u.Scheme == "https") }

// checkRedirect rejects four kinds of redirect. The operator's token must not reach another host, nor leave HTTPS. A redirect that changes
// the method turns a command into a GET, whose response would look like success. And a chain of redirects must end.
func checkRedirect(r *http.Request, via []*http.Request) error {
	first := via[0]
	changesHost := r.URL.Hostname() != first.URL.Hostname()
	leavesHTTPS := first.URL.Scheme == "https" && r.URL.Scheme != "https"
	changesMethod := r.Method != first.Method
	tooMany := len(via) == maxRedirects
	exposesToken := changesHost || leavesHTTPS
	if exposesToken || changesMethod || tooMany {
		return fmt.Errorf("redirected to %s://%s; if that is Hypervigil, set its URL to this", r.URL.Scheme, r.URL.Host)
	}
	return nil
}

// refusal is a response with an error status.
type refusal struct {
	code int
	text string
	body []byte
}

func (r *refusal) Error() string { return r.text }

// unreached describes a request without a response, and what to check.
func (a *api) unreached(err error) error {
	err = display.WithoutURL(err)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		statusCommand := "systemctl status hypervigil hypervigil-receiver"
		if runtime.GOOS == "windows" {
			statusCommand = "Get-Service hypervigil*"
		}
		// The message names the receiver's address, so the cause need not repeat it. Any other address stays in the cause: it shows what
		// a name resolves to, or that the connection for a login failed.
		if op.Addr != nil && op.Addr.String() == a.base.Host {
			err = op.Err
		}
		return fmt.Errorf("connect to Hypervigil at %s: %w; set its URL with --receiver.url, HYPERVIGIL_RECEIVER_URL or "+
			"url in the connection file. If it should run on this machine, run: %s", a.base.Host, err, statusCommand)
	}
	return fmt.Errorf("ask Hypervigil at %s: %w", a.base.Host, err)
}

// withQuery returns a copy of the client that adds a query parameter to each request.
func (a *api) withQuery(name, value string) *api {
	client := *a
	base := *a.base
	query := base.Query()
	query.Set(name, value)
	base.RawQuery = query.Encode()
	client.base = &base
	return &client
}

// request sends one request and returns the body of the response. The elements of path follow /api/v1.
func (a *api) request(ctx context.Context, method string, body any, path ...string) ([]byte, error) {
	var content io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(b)
	}
	for i, p := range path {
		path[i] = url.PathEscape(p)
	}
	return a.send(ctx, method, a.base.JoinPath(append([]string{"api", "v1"}, path...)...), content)
}

// send is request for any address. content is JSON, or nil.
func (a *api) send(ctx context.Context, method string, address *url.URL, content io.Reader) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, address.String(), content)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, a.header)
	if content != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := a.client.Do(req)
	if err != nil {
		return nil, a.unreached(err)
	}
	defer resp.Body.Close()
	a.hasApprovers.Store(resp.Header.Get(installation.ApproversHeader) != "")
	out, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return nil, fmt.Errorf("read Hypervigil's response: %w", err)
	}
	if len(out) > maxAnswer {
		return nil, fmt.Errorf("the response of Hypervigil is larger than %d MiB", maxAnswer>>20)
	}
	if resp.StatusCode/100 != 2 {
		return nil, &refusal{code: resp.StatusCode, body: out, text: fmt.Sprintf("Hypervigil answered %s: %s", resp.Status, complaint(out))}
	}
	return out, nil
}

// complaint returns the error message in the body of a response, as one line that is safe to print.
func complaint(body []byte) string {
	var reported struct {
		Error string `json:"error"`
	}
	err := json.Unmarshal(body, &reported)
	if err == nil && reported.Error != "" {
		return display.Line(reported.Error)
	}
	if strings.TrimSpace(string(body)) == "404 page not found" { // Go's answer to an unknown path
		return "it does not know this request; check its URL, or update Hypervigil"
	}
	const maxLength = 200
	oneLine := strings.Join(strings.Fields(string(body)), " ")
	return cmp.Or(display.Line(display.Cut(oneLine, maxLength)), "no reason given")
}

// overview reads the receiver's overview. It is empty for a receiver of release 0.1.0, which has none.
func (a *api) overview(ctx context.Context) (overview.Overview, error) {
	var o overview.Overview
	_, err := a.get(ctx, &o, "overview")
	if isNotFound(err) {
		return o, nil
	}
	return o, err
}

// inventory reads the VMs with their SQL Servers, so that the output names them as the console does. It is empty if the request fails.
func (a *api) inventory(ctx context.Context) *incident.State {
	o, _ := a.overview(ctx) // an error only affects how SQL Servers are named
	return inventory(o)
}

// inventory returns a state that has only the names of the clusters, VMs and SQL Servers of an overview. Package overview needs that
// form to describe an incident.
func inventory(o overview.Overview) *incident.State {
	cfg := &config.Config{}
	for _, c := range o.Clusters {
		cl := &config.Cluster{Name: c.Name}
		cfg.Clusters = append(cfg.Clusters, cl)
		vms := slices.Clone(c.Unplaced)
		for _, n := range c.Nodes {
			vms = append(vms, n.VMs...)
		}
		for _, vm := range vms {
			servers := make([]*config.SQLServer, len(vm.SQLServers))
			for n, server := range vm.SQLServers {
				servers[n] = &config.SQLServer{Instance: server.Instance}
			}
			cl.VirtualMachines = append(cl.VirtualMachines, &config.VirtualMachine{Name: vm.Name, SQLServers: servers})
		}
	}
	return &incident.State{Config: cfg}
}

// get sends a GET request and decodes the response; raw is its body.
func (a *api) get(ctx context.Context, into any, path ...string) (raw []byte, err error) {
	raw, err = a.request(ctx, http.MethodGet, nil, path...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return nil, fmt.Errorf("read the response of %s: %w; check that this is the URL of Hypervigil's console", a.base.Redacted(), err)
	}
	return raw, nil
}
