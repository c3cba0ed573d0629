package config

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	promconfig "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"
)

// Alertmanager is one Alertmanager: in the file either its URL, or a mapping with url and Prometheus' options for HTTP clients
// (prometheus.io, "Configuration", http_config). Secrets are in separate files, as everywhere in hypervigil.yml.
type Alertmanager struct {
	URL  string
	HTTP promconfig.HTTPClientConfig
	// Dialer is only set inside the program hypervigil; see Config.Connect.
	Dialer Dialer `json:"-"`
}

// MarshalJSON writes the Alertmanager for a recording (internal/recovery/replay): only its URL. The options for HTTP clients decide
// nothing, and can contain secrets. The replay of 0.1.0 cannot read them either.
func (a Alertmanager) MarshalJSON() ([]byte, error) { return json.Marshal(a.URL) }

// UnmarshalJSON is the reverse. Some older receivers recorded the options as well.
func (a *Alertmanager) UnmarshalJSON(b []byte) error {
	if json.Unmarshal(b, &a.URL) == nil {
		return nil
	}
	type plain Alertmanager
	return json.Unmarshal(b, (*plain)(a))
}

var unknownOption = regexp.MustCompile(`field (\S+) not found`)

// UnmarshalYAML reads both forms. Its errors omit the value, because a wrong value is probably a secret.
func (a *Alertmanager) UnmarshalYAML(unmarshal func(any) error) error {
	a.HTTP = promconfig.DefaultHTTPClientConfig
	if unmarshal(&a.URL) == nil {
		return nil
	}
	var given map[string]any
	if unmarshal(&given) != nil {
		return errors.New("use a URL such as http://127.0.0.1:9093, or a mapping with url and HTTP client options")
	}
	if at := urlAsPath(given, ""); at != "" {
		return fmt.Errorf("%s: is a URL, which can be a secret; write it to a file and use the path of that file", at)
	}
	text, err := yaml.Marshal(given)
	if err != nil {
		return errors.New("not a plain YAML mapping")
	}
	in := struct {
		URL  string                      `yaml:"url"`
		HTTP promconfig.HTTPClientConfig `yaml:",inline"`
	}{HTTP: a.HTTP}
	strict := yaml.NewDecoder(bytes.NewReader(text))
	strict.KnownFields(true)
	if err := strict.Decode(&in); err != nil {
		if field := unknownOption.FindStringSubmatch(err.Error()); field != nil {
			return fmt.Errorf("unknown field %s; use url and Prometheus' HTTP client options: basic_auth, authorization, oauth2, tls_config, proxy_url, http_headers", quote(field[1]))
		}
		if errors.As(err, new(*yaml.TypeError)) || errors.As(err, new(*url.Error)) || strings.HasPrefix(err.Error(), "unknown TLS version") { // they quote the value
			return errors.New("an option has an invalid value; see http_config in Prometheus' documentation")
		}
		return err
	}
	if at := inlineSecret(reflect.ValueOf(in.HTTP), ""); at != "" {
		return fmt.Errorf("%s: this file must not contain secrets; use an option that refers to a file, such as password_file or credentials_file", at)
	}
	if u := in.HTTP.ProxyURL.URL; u != nil && u.User != nil {
		return errors.New("proxy_url contains a user name or password; remove it, because this file must not contain secrets")
	}
	if in.HTTP.TLSConfig.InsecureSkipVerify {
		return errors.New("tls_config.insecure_skip_verify: certificates are always verified; set the CA in ca_file")
	}
	if t := in.HTTP.TLSConfig; t.CA != "" || t.Cert != "" {
		return errors.New("tls_config: certificates must be in separate files; use ca_file and cert_file")
	}
	if err := errors.Join(in.HTTP.Validate(), in.HTTP.TLSConfig.Validate()); err != nil {
		return err
	}
	a.URL, a.HTTP = in.URL, in.HTTP
	return nil
}

// urlAsPath returns the first option for a path that contains a URL; empty if there is none. The error of the missing file would show it.
func urlAsPath(options any, path string) string {
	switch v := options.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if at := urlAsPath(v[name], join(path, name)); at != "" {
				return at
			}
		}
	case []any:
		for _, item := range v {
			if at := urlAsPath(item, path); at != "" {
				return at
			}
		}
	case string:
		if strings.Contains(v, "://") && (strings.HasSuffix(path, "_file") || strings.HasSuffix(path, ".files")) {
			return path
		}
	}
	return ""
}

// inlineSecret returns the first option that contains a secret; empty if there is none.
func inlineSecret(v reflect.Value, path string) string {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return inlineSecret(v.Elem(), path)
		}
	case reflect.Slice:
		for i := range v.Len() {
			if at := inlineSecret(v.Index(i), path); at != "" {
				return at
			}
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			if at := inlineSecret(v.MapIndex(key), join(path, key.String())); at != "" {
				return at
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				at := path
				if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" {
					at = join(path, name)
				}
				if at := inlineSecret(v.Field(i), at); at != "" {
					return at
				}
			}
		}
	case reflect.String:
		if v.Type() == reflect.TypeFor[promconfig.Secret]() && v.Len() > 0 {
			return path
		}
	}
	return ""
}

// Client returns the options with the content of their secret and certificate files, in any encoding that ReadText accepts. Use the result
// only to create a client: prometheus/common's secrets show their value when printed.
func (a *Alertmanager) Client() (promconfig.HTTPClientConfig, error) {
	c := a.HTTP
	var errs []error
	read := func(option string, file *string, into *promconfig.Secret) {
		if *file == "" {
			return
		}
		s, err := resolve(*file, "")
		if err != nil {
			errs = append(errs, fmt.Errorf("read %s of Alertmanager %s: %w", option, a.URL, err))
			return
		}
		*into, *file = promconfig.Secret(s.Reveal()), ""
	}
	if c.BasicAuth != nil {
		b := *c.BasicAuth
		read("password_file", &b.PasswordFile, &b.Password)
		c.BasicAuth = &b
	}
	if c.Authorization != nil {
		b := *c.Authorization
		read("credentials_file", &b.CredentialsFile, &b.Credentials)
		c.Authorization = &b
	}
	if c.OAuth2 != nil {
		b := *c.OAuth2
		read("client_secret_file", &b.ClientSecretFile, &b.ClientSecret)
		c.OAuth2 = &b
	}
	readPEMInto := func(option string, file *string) string {
		if *file == "" {
			return ""
		}
		text, err := readPEM(*file)
		if err != nil {
			errs = append(errs, fmt.Errorf("read %s of Alertmanager %s: %w", option, a.URL, err))
		}
		*file = ""
		return string(text)
	}
	t := &c.TLSConfig
	t.CA, t.Cert, t.Key = readPEMInto("ca_file", &t.CAFile), readPEMInto("cert_file", &t.CertFile), promconfig.Secret(readPEMInto("key_file", &t.KeyFile))
	return c, errors.Join(errs...)
}

// alertmanagers checks that a client can be created for each Alertmanager.
func (c *checker) alertmanagers() {
	for _, a := range c.config.Receiver.Alertmanagers {
		client, err := a.Client()
		if err == nil {
			_, err = promconfig.NewRoundTripperFromConfigWithContext(context.Background(), client, "alertmanager")
		}
		if err != nil {
			c.errs = append(c.errs, fmt.Errorf("receiver.alertmanagers: %w", err))
		}
	}
}
