package overview

import (
	"strings"
	"time"
)

// Channel is a way to people, such as one mailbox or one chat. The heartbeat service counts as one.
type Channel struct {
	Field string `json:"field"` // in hypervigil.yml, such as notify.people.email_configs[0]
	Name  string `json:"name"`  // such as "mail to dba@corp.example"
	// Pages is true for a channel of notify.people, and false for one of notify.news.
	Pages bool `json:"pages"`
	// Checked is when the last check or delivery ended; zero if none has.
	Checked time.Time `json:"checked,omitzero"`
	// Delivered is when the channel last accepted a message; zero if it has not since the start.
	Delivered time.Time `json:"delivered,omitzero"`
	// FailingSince is zero while the channel is not known to fail. Answer and Remedy belong to the last failure.
	FailingSince time.Time `json:"failing_since,omitzero"`
	Answer       string    `json:"answer,omitempty"`
	Remedy       string    `json:"remedy,omitempty"`
	// Waiting counts the messages that the channel has not accepted yet.
	Waiting int `json:"waiting"`
	// ReportedByRule is set for a failing channel of a separate Alertmanager. The alert of a rule pages for it already.
	ReportedByRule bool `json:"-"`
}

// Label is the name with what the channel gets. One mailbox often gets both pages and news.
func (c Channel) Label() string {
	switch {
	case c.Pages:
		return c.Name + " (pages)"
	case strings.HasPrefix(c.Field, "notify.news"):
		return c.Name + " (news)"
	}
	return c.Name
}

// Delivery says whether messages reach people.
type Delivery struct {
	Channels []Channel `json:"channels"`
	// UnreachedSince is when the oldest page was due that no channel of notify.people has accepted; zero if there is none.
	UnreachedSince time.Time `json:"unreached_since,omitzero"`
}
