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
	"strings"

	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	receiver "github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// maxAnswer limits the size of a response.
const maxAnswer = 64 << 20

// maxRedirects is how many redirects of one request are followed.
const maxRedirects = 5

// api is a client of one receiver.
type api struct {
	base      *url.URL
	client    *http.Client
	header    http.Header // of every request
	token     bool        // the connection file names the operator's token
	tokenFlag string      // --token-file as it was given, with a space before it
}

// newAPI returns a client for an address. from says where the address was set.
func newAPI(from, address string, settings promconfig.HTTPClientConfig) (*api, error) {
	base, err := url.Parse(address)
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Host == "" {
		// The error does not repeat the URL, which may contain a password.
		return nil, errors.New(from + " is not a URL; use http://host:port or https://host:port")
	}
	client, err := promconfig.NewClientFromConfig(settings, program, promconfig.WithDialContextFunc(dial.Untracked))
	if err != nil {
		return nil, fmt.Errorf("use the HTTP client settings: %w", err)
	}
	client.Timeout = requestTimeout
	if settings.FollowRedirects {
		client.CheckRedirect = followable
	}
	return &api{base: base, client: client, header: http.Header{}}, nil
}

// followable rejects a redirect to another host, which must not get the operator's token, and one that turns a command into a GET: its
// response would look like success.
func followable(r *http.Request, before []*http.Request) error {
	first := before[0]
	if r.Method != first.Method || r.URL.Hostname() != first.URL.Hostname() || len(before) == maxRedirects {
		return fmt.Errorf("redirected to %s://%s; if that is Hypervigil's receiver, set its URL to this", r.URL.Scheme, r.URL.Host)
	}
	return nil
}

// refusal is a response with an error status.
type refusal struct {
	code int
	text string
}

func (r *refusal) Error() string { return r.text }

// unreached describes a request without a response, and what to check.
func (a *api) unreached(err error) error {
	err = display.WithoutURL(err)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		state := "systemctl status hypervigil hypervigil-receiver"
		if runtime.GOOS == "windows" {
			state = "Get-Service hypervigil*"
		}
		if op.Addr != nil && op.Addr.String() == a.base.Host { // otherwise it shows where a name leads, or that a login failed
			err = op.Err
		}
		return fmt.Errorf("connect to Hypervigil's receiver at %s: %w; set its URL with --receiver.url, HYPERVIGIL_RECEIVER_URL or "+
			"url in the connection file. If it should run on this machine, run: %s", a.base.Host, err, state)
	}
	return fmt.Errorf("ask Hypervigil's receiver at %s: %w", a.base.Host, err)
}

// request sends one request and returns the body of the response.
func (a *api) request(ctx context.Context, method string, body any, path ...string) ([]byte, error) {
	var in io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		in = bytes.NewReader(b)
	}
	for i, p := range path {
		path[i] = url.PathEscape(p)
	}
	r, err := http.NewRequestWithContext(ctx, method, a.base.JoinPath(append([]string{"api", "v1"}, path...)...).String(), in)
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, a.header)
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	resp, err := a.client.Do(r)
	if err != nil {
		return nil, a.unreached(err)
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return nil, fmt.Errorf("read the receiver's response: %w", err)
	}
	if len(out) > maxAnswer {
		return nil, fmt.Errorf("the receiver's response is larger than %d MiB", maxAnswer>>20)
	}
	if resp.StatusCode/100 != 2 {
		return nil, &refusal{code: resp.StatusCode, text: fmt.Sprintf("the receiver answered %s: %s", resp.Status, complaint(out))}
	}
	return out, nil
}

// complaint returns the error in a response.
func complaint(body []byte) string {
	var reported struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(body, &reported) == nil && reported.Error != "" {
		return display.Line(reported.Error)
	}
	if strings.TrimSpace(string(body)) == "404 page not found" { // Go's answer to an unknown path
		return "it does not know this request; check its URL, or update the receiver"
	}
	return cmp.Or(display.Line(display.Cut(strings.Join(strings.Fields(string(body)), " "), 200)), "no reason given")
}

// overview reads the receiver's overview. One of 0.1.0 has none.
func (a *api) overview(ctx context.Context) (o overview.Overview, err error) {
	if _, err = a.get(ctx, &o, "overview"); missing(err) {
		err = nil
	}
	return o, err
}

// inventory reads the VMs with their SQL Servers, so that our sentences name them as the console does. Without an answer there are none.
func (a *api) inventory(ctx context.Context) *receiver.State {
	o, _ := a.overview(ctx) // it is only about names
	return inventory(o)
}

func inventory(o overview.Overview) *receiver.State {
	cfg := &config.Config{}
	for _, c := range o.Clusters {
		cl := &config.Cluster{Name: c.Name}
		cfg.Clusters = append(cfg.Clusters, cl)
		vms := c.Unplaced
		for _, n := range c.Nodes {
			vms = append(vms[:len(vms):len(vms)], n.VMs...)
		}
		for _, vm := range vms {
			servers := make([]*config.SQLServer, len(vm.SQLServers))
			for n, q := range vm.SQLServers {
				servers[n] = &config.SQLServer{Instance: q.Instance}
			}
			cl.VirtualMachines = append(cl.VirtualMachines, &config.VirtualMachine{Name: vm.Name, SQLServers: servers})
		}
	}
	return &receiver.State{Config: cfg}
}

// get sends a GET request and decodes the response; raw is its body.
func (a *api) get(ctx context.Context, into any, path ...string) (raw []byte, err error) {
	raw, err = a.request(ctx, http.MethodGet, nil, path...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return nil, fmt.Errorf("read the response of %s: %w; check that this is the URL of the receiver's web listener", a.base.Redacted(), err)
	}
	return raw, nil
}
