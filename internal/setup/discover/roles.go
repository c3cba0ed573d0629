package discover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Roles are the names of the credentials that a cluster is watched with. GuestReader is empty if Reader reads the guests too.
type Roles struct{ Reader, GuestReader, SQL, Operator, GuestOperator string }

// readerOfGuests returns the credential that reads the guests.
func (r Roles) readerOfGuests() string { return cmp.Or(r.GuestReader, r.Reader) }

// forNamedMachine returns the credentials for a machine that has accepted Reader, and so is not in the domain of GuestReader.
func (r Roles) forNamedMachine() Roles {
	if r.GuestReader == "" {
		return r
	}
	own := Roles{Reader: r.Reader, SQL: r.SQL, Operator: r.Operator, GuestOperator: cmp.Or(r.Operator, r.Reader)}
	if r.SQL == r.GuestReader {
		own.SQL = r.Reader
	}
	return own
}

// RolesRule says which credential is used for what. It ends without a period.
const RolesRule = "The names of the credentials say what each is for: reader (hosts and guests), sql (SQL Server), " +
	"guest-reader (guests in another domain), " +
	"operator and guest-operator (recovery actions); a name may have more in it, such as sql-monitor. " +
	"The reader replaces what is missing. A single credential is used for everything"

// ChooseRoles applies RolesRule.
func ChooseRoles(credentials map[string]*config.Credential) (Roles, error) {
	var r Roles
	var rest []string
	take := func(role *string, name string) error {
		if *role != "" {
			return fmt.Errorf("credentials: %q and %q are named for the same use; rename one. %s", *role, name, RolesRule)
		}
		*role = name
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(credentials)) {
		has := func(word string) bool { return strings.Contains(strings.ToLower(name), word) }
		var err error
		switch {
		case has("admin"): // for the dedicated administrator connection, which is set up by hand
		case has("operator") && has("guest"):
			err = take(&r.GuestOperator, name)
		case has("operator"):
			err = take(&r.Operator, name)
		case has("sql"):
			err = take(&r.SQL, name)
		case has("reader") && has("guest"):
			err = take(&r.GuestReader, name)
		case has("reader"):
			err = take(&r.Reader, name)
		default:
			rest = append(rest, name)
		}
		if err != nil {
			return Roles{}, err
		}
	}
	switch {
	case len(credentials) == 0:
		return Roles{}, errors.New("credentials: there are none. " + RolesRule)
	case r.Reader == "" && r.GuestReader != "": // the only reader
		r.Reader = r.GuestReader
		r.GuestReader = ""
	case r.Reader == "" && len(rest) == 1:
		r.Reader = rest[0]
	case r.Reader == "" && len(credentials) == 1:
		r.Reader = slices.Collect(maps.Keys(credentials))[0]
	case r.Reader == "":
		return Roles{}, errors.New("credentials: none is named reader. " + RolesRule)
	}
	if r.SQL == "" {
		r.SQL = r.readerOfGuests()
		// Basic is another account to SQL Server: a login of its own.
		if s := credentials[r.SQL].Scheme; s.Protocol() != config.Kerberos && s != config.NTLM {
			return Roles{}, fmt.Errorf("credentials: none is named sql, and SQL Server cannot use %q with the scheme %s. "+
				"Add one named sql, or set scheme: kerberos for %[1]q. %[3]s", r.SQL, s, RolesRule)
		}
	}
	r.Operator = cmp.Or(r.Operator, r.Reader)
	r.GuestOperator = cmp.Or(r.GuestOperator, r.readerOfGuests())
	return r, nil
}
