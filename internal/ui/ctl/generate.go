package ctl

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/alecthomas/kingpin/v2"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/generate/inhibit"
	"github.com/hypervigil/hypervigil/rules"
)

// generated is a file to write.
type generated struct {
	name    string
	content []byte
	force   bool // overwrite an existing file that differs
	beside  []generated
	// warnings are about what the file does, and not about writing it.
	warnings []string
}

// addGenerate adds the commands below "generate".
func addGenerate(app *kingpin.Application, commands map[string]func() error, stdout, stderr io.Writer) {
	group := app.Command("generate", "Write the Prometheus and Alertmanager configuration that matches hypervigil.yml, or the "+
		"scripts for its permissions.")
	var file, speed, dir string
	var force bool
	add := func(name, help string, write func(file string, speed rules.Speed) (generated, error)) *kingpin.CmdClause {
		c := group.Command(name, help)
		configFlag(c).StringVar(&file)
		c.Flag("speed", "How often Prometheus scrapes SQL Server: standard (every 5 s) or fast (every second).").
			Default(rules.Standard.String()).EnumVar(&speed, rules.Standard.String(), rules.Fast.String())
		c.Flag("out", "Output folder. Default: standard output.").PlaceHolder("FOLDER").StringVar(&dir)
		c.Flag("force", "Overwrite an existing file that differs.").BoolVar(&force)
		commands[c.FullCommand()] = func() error {
			f, err := write(file, rules.Speed(speed))
			if err != nil {
				return err
			}
			if err := f.put(stdout, dir, force); err != nil {
				return err
			}
			return warn(stderr, f.warnings)
		}
		return c
	}
	addPrometheus(add, &dir)
	addAlertmanager(add, &dir)
	addRules(add)
	addGenerateAll(group, commands, stdout, stderr)
	addGeneratePermissions(group, commands, stdout)
}

// adder adds a command below "generate".
type adder = func(name, help string, write func(file string, speed rules.Speed) (generated, error)) *kingpin.CmdClause

func addPrometheus(add adder, dir *string) {
	var o generate.Options
	var existing string
	var scrapeFile bool
	c := add("prometheus", "Write prometheus.yml with the scrape jobs, the rules and the Alertmanagers, or add them to an existing one.",
		func(file string, speed rules.Speed) (generated, error) {
			o.Speed = speed
			c, err := config.Load(file)
			switch {
			case err != nil:
				return generated{}, err
			case existing != "":
				return merged(existing, *dir, func(b []byte) ([]byte, error) { return generate.MergePrometheus(b, c, o) })
			case scrapeFile:
				content, err := generate.ScrapeConfigs(c, o)
				return generated{name: generate.ScrapeFile, content: content}, err
			}
			content, err := generate.Prometheus(c, o)
			return generated{name: "prometheus.yml", content: content}, err
		})
	examples(c, "generate prometheus --merge prometheus.yml --out .")
	c.Flag("merge", "Add the scrape jobs and the rules to this existing prometheus.yml. Everything else in it stays as it is.").
		PlaceHolder("FILE").StringVar(&existing)
	c.Flag("scrape-file", "Write only "+generate.ScrapeFile+", for scrape_config_files of an existing prometheus.yml (Prometheus 2.43 or "+
		"later).").
		BoolVar(&scrapeFile)
	c.Flag("job-prefix", "Prefix for the job names, with --merge or --scrape-file.").StringVar(&o.JobPrefix)
	c.Flag("exporter.url", "URL of the exporter, as Prometheus reaches it.").Default(generate.DefaultExporter).StringVar(&o.Exporter)
	c.Flag("receiver.url", "URL of the receiver's web listener, as Prometheus reaches it. Separate several by commas.").
		Default(generate.DefaultReceiver).StringVar(&o.Receiver)
	c.Flag("prometheus.url", "URL at which Prometheus scrapes itself.").Default(generate.DefaultPrometheus).StringVar(&o.Prometheus)
	c.Flag("ca-file", "CA file for the certificates of these programs, on Prometheus' machine.").StringVar(&o.CAFile)
	c.Flag("username", "User name for the exporter and the receiver, if their --web.config.file requires one.").StringVar(&o.Username)
	c.Flag("password-file", "File with the password of this user, on Prometheus' machine.").StringVar(&o.PasswordFile)
}

func addAlertmanager(add adder, dir *string) {
	var o generate.Options
	var existing string
	c := add("alertmanager", "Write alertmanager.yml with the routes to the receiver and the inhibition rules, or add them to an existing "+
		"one.",
		func(file string, speed rules.Speed) (generated, error) {
			o.Speed = speed
			c, err := config.Load(file)
			if err != nil {
				return generated{}, err
			}
			if existing != "" {
				f, err := merged(existing, *dir, func(b []byte) ([]byte, error) { return generate.MergeAlertmanager(b, c, o) })
				templates, warnings := templatesFor(existing, f.content)
				f.warnings = append(muted(f.content, c), warnings...)
				f.beside = []generated{{name: generate.TemplatesFile, content: templates, force: true}}
				if w := c.Receiver.Webhook.AnyCertificate(); w != "" {
					f.warnings = append(f.warnings, w)
				}
				return f, err
			}
			content, err := generate.Alertmanager(c, o)
			f := generated{name: "alertmanager.yml", content: content, beside: notificationTemplates()}
			if w := c.Receiver.Webhook.AnyCertificate(); w != "" {
				f.warnings = []string{w}
			}
			return f, err
		})
	examples(c, "generate alertmanager --merge alertmanager.yml --out .")
	c.Flag("merge", "Add the routes, receivers and inhibition rules to this existing alertmanager.yml. Everything else in it stays as it is.").
		PlaceHolder("FILE").StringVar(&existing)
	c.Flag("webhook.url", "Webhook URL of a receiver, such as https://receiver:9879/webhook. Repeat it for each receiver.").StringsVar(&o.Webhooks)
	c.Flag("token-file", "File with the webhook's token, on Alertmanager's machine. Default: receiver.webhook.token_file.").
		StringVar(&o.TokenFile)
	c.Flag("ca-file", "CA file for the webhook's certificate, on Alertmanager's machine.").StringVar(&o.CAFile)
	c.Flag("cert-file", "Alertmanager's client certificate, if the webhook requires one.").StringVar(&o.CertFile)
	c.Flag("key-file", "Key of the client certificate.").StringVar(&o.KeyFile)
}

func addRules(add adder) {
	var o generate.RuleOptions
	c := add("rules", "Write the recording and alerting rules.", func(_ string, speed rules.Speed) (generated, error) {
		o.Speed = speed
		content, err := generate.Rules(o)
		return generated{name: rules.File, content: content, force: true}, err // nobody edits this file
	})
	c.GetFlag("config").Help("Not read: the rules are the same for every hypervigil.yml.")
	examples(c, "generate rules --out .")
	c.Flag("runbook-url", "URL of the folder with the runbooks, if you have your own copy.").Default(rules.Runbooks).StringVar(&o.Runbooks)
	c.Flag("console-url", "URL of the receiver's console (its --web.external-url), so that each alert links to its VM there.").StringVar(&o.Console)
	c.Flag("selector", "Label matchers, such as site=\"berlin\", for all of Hypervigil's metrics in the rules.").StringVar(&o.Selector)
}

// put writes the file and those that belong beside it. Standard output gets only the first.
func (g generated) put(stdout io.Writer, dir string, force bool) error {
	if dir == "" {
		return put(stdout, dir, g.name, g.content, force)
	}
	var files []output
	for _, file := range append([]generated{g}, g.beside...) {
		files = append(files, output{path: filepath.Join(dir, file.name), content: file.content, force: force || file.force})
	}
	return putAll(stdout, files)
}

// notificationTemplates is the file that alertmanager.yml names. Nobody edits it.
func notificationTemplates() []generated {
	return []generated{{name: generate.TemplatesFile, content: generate.Templates(), force: true}}
}

// templatesFor returns the templates for the alertmanager.yml at path. They replace none of Alertmanager's defaults, unless the present file
// does: its site relies on those titles. Even then they leave out what the site's own template files define.
func templatesFor(path string, content []byte) (templates []byte, warnings []string) {
	present, _ := os.ReadFile(filepath.Join(filepath.Dir(path), generate.TemplatesFile)) // there may be none yet
	if !generate.ReplacesDefaults(present) {
		return generate.SharedTemplates(), nil
	}
	var f struct {
		Templates []string `yaml:"templates"`
	}
	_ = yaml.Unmarshal(content, &f) // Alertmanager reports a wrong list
	site := map[string][]byte{}
	for _, pattern := range f.Templates {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(filepath.Dir(path), pattern)
		}
		files, _ := filepath.Glob(pattern) // and a wrong pattern
		for _, file := range files {
			if filepath.Base(file) == generate.TemplatesFile {
				continue
			}
			var err error
			if site[file], err = os.ReadFile(file); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s may replace templates of yours: %v", generate.TemplatesFile, err))
			}
		}
	}
	templates, more := generate.TemplatesBeside(site)
	return templates, append(warnings, more...)
}

// muted lists the inhibition rules of an alertmanager.yml that mute alerts of Hypervigil.
func muted(alertmanager []byte, c *config.Config) (warnings []string) {
	var clusters []string
	for _, cl := range c.Clusters {
		clusters = append(clusters, cl.Name)
	}
	mutes, err := inhibit.Find(alertmanager, clusters)
	if err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, m := range mutes {
		warnings = append(warnings, m.String())
	}
	return warnings
}

// warn prints warnings, one a line.
func warn(stderr io.Writer, warnings []string) error {
	for _, w := range warnings {
		if err := say(stderr, "warning: %s", w); err != nil {
			return err
		}
	}
	return nil
}

// merged adds to an existing file. It can replace that file without --force, because nothing is lost.
func merged(existing, dir string, merge func([]byte) ([]byte, error)) (generated, error) {
	before, err := readYAML(existing)
	if err != nil {
		return generated{}, err
	}
	content, err := merge(before)
	if err != nil {
		return generated{}, fmt.Errorf("merge into %s: %w", existing, err)
	}
	name := filepath.Base(existing)
	return generated{name: name, content: content, force: filepath.Clean(existing) == filepath.Join(dir, name)}, nil
}
