package rules

import "time"

// The alerts that no rule raises, because they are about missing rules. The receiver posts them to Alertmanager. They have runbooks too.
const (
	PrometheusDown  = "HypervigilPrometheusDown"
	FaultUnreported = "HypervigilFaultUnreported"
	ChannelFailing  = "HypervigilChannelFailing"
)

// AlertmanagerFailing is the alert of a rule that takes the place of ChannelFailing for the channels of a separate Alertmanager.
const AlertmanagerFailing = "HypervigilAlertmanagerFailing"

// CertificateExpires has a rule for the certificates of targets. The receiver raises it for that of the shared console.
const CertificateExpires = "HypervigilCertificateExpires"

// The notices of the receiver. They link to the console, and have no runbooks.
const (
	Acted            = "HypervigilActed"
	RecoverySlow     = "HypervigilRecoverySlow"
	Healed           = "HypervigilHealed"
	MaintenanceEnded = "HypervigilMaintenanceEnded"
	ClusterChanged   = "HypervigilClusterChanged"
	WeeklyMessage    = "HypervigilWeeklyMessage"
)

// receiverAlerts describes the alerts that have no rule.
func receiverAlerts() []Description {
	// If the receiver has paged while the rules could not, the rules must not page for the same failure once they work again.
	const down = `down="true"`
	pagesOfRules := []Mute{
		{Alerts: []string{callsAbout + string(AboutSQLServer)}, On: []string{"cluster", "vm", "sql_instance"}, If: down},
		{Alerts: []string{callsAbout + string(AboutService)}, On: []string{"cluster", "vm", "service"}, If: down},
	}
	ofServer := []string{"cluster", "vm", "sql_instance", "service"}
	return []Description{
		{Name: PrometheusDown, FromReceiver: true, Subject: AboutHypervigil, Kind: Warns, Severity: "critical"},
		{
			Name: FaultUnreported, FromReceiver: true, Subject: AboutSQLServerOrService, Kind: CallsOperator, Severity: "critical",
			Labels: ofServer, Mutes: pagesOfRules,
			// The receiver reads all VMs within 10 s, and gives what fails together the same label outage.
			OnePageFor: []string{"cluster", "outage"}, PageWait: 25 * time.Second,
		},
		// It is a warning if the channel gets no pages.
		{
			Name: ChannelFailing, FromReceiver: true, Subject: AboutHypervigil, Kind: Warns, Severity: "critical", AlsoNews: true,
			Labels: []string{"channel"},
		},
		{
			Name: Acted, FromReceiver: true, Subject: AboutSQLServerOrService, Kind: News, Severity: "info", Event: true,
			ForPrograms: true, Labels: ofServer,
		},
		// Healed ends later than the RecoverySlow that it mutes.
		{
			Name: RecoverySlow, FromReceiver: true, Subject: AboutSQLServerOrService, Kind: News, Severity: "info", Event: true,
			OnePageFor: []string{"cluster", "cause"}, Labels: ofServer,
		},
		{
			Name: Healed, FromReceiver: true, Subject: AboutSQLServerOrService, Kind: News, Severity: "info", Event: true,
			OnePageFor: []string{"cluster", "cause"}, Mutes: []Mute{{Alerts: []string{RecoverySlow}, On: []string{"cluster", "incident"}}},
			Labels: ofServer,
		},
		// It is a warning if something is not as before. Its subject is Hypervigil, because no maintenance may mute it.
		{
			Name: MaintenanceEnded, FromReceiver: true, Subject: AboutHypervigil, Kind: News, Severity: "info", Event: true,
			Labels: []string{"cluster"},
		},
		// It is a warning if less is protected than hypervigil.yml asks for.
		{
			Name: ClusterChanged, FromReceiver: true, Subject: AboutHypervigil, Kind: News, Severity: "info", Event: true,
			Labels: []string{"cluster"},
		},
		// It has the label hypervigil="tell", because it is to prove the channels of people.
		{Name: WeeklyMessage, FromReceiver: true, Subject: AboutHypervigil, Kind: News, Severity: "info", Event: true, WakesNobody: true},
	}
}
