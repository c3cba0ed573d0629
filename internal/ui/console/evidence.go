package console

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/ledger"
)

// evidence returns the diagnostics that were saved for an incident, oldest first.
func (c *console) evidence(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	if _, ok := c.State().Incidents.Get(id); !ok {
		refuse(w, http.StatusNotFound, "incident %q not found; GET /api/v1/incidents lists them", id)
		return
	}
	bundles := []json.RawMessage{}
	err := c.List(r.Context(), ledger.Key("bundle", id)+"/", func(_ string, value []byte) error {
		bundles = append(bundles, slices.Clone(value))
		return nil
	})
	if err != nil {
		level.Error(c.Logger).Log("msg", "diagnostics not read", "incident", id, "err", err)
		refuse(w, http.StatusInternalServerError, "cannot read the ledger; see Hypervigil's log")
		return
	}
	answerList(w, "evidence", bundles)
}
