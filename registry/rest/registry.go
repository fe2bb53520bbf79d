package rest

import (
	"slices"
	"strconv"
	"strings"

	"kaas/registry/state"
)

// The routes of this file are about the registry as a whole.

func (c *call) getRoot() error { return c.sendJSON(struct{}{}) }

func (c *call) getClusterID() error {
	clusters := map[string]string{"kafka-cluster": c.ClusterID, "schema-registry-cluster": "schema-registry"}
	scope := map[string]any{"path": []string{}, "clusters": clusters}
	return c.sendJSON(map[string]any{"id": c.ClusterID, "scope": scope})
}

func (c *call) getRelease() error {
	return c.sendJSON(map[string]string{"version": c.Version, "commitId": "kaas"})
}

func (c *call) listContexts() error {
	contexts, err := c.Service.Contexts(c.r.Context(), c.caller)
	if err != nil {
		return err
	}
	prefix := c.query.Get("contextPrefix")
	selected := func(yield func(string) bool) {
		for context := range contexts {
			if strings.HasPrefix(context, prefix) && !yield(context) {
				return
			}
		}
	}
	return sendList(c, selected, encodeString)
}

func (c *call) deleteContext() error {
	if err := c.Service.DeleteContext(c.r.Context(), c.caller, c.variables[0]); err != nil {
		return err
	}
	return c.sendNothing()
}

func (c *call) listLosses() error {
	losses, err := c.Service.Losses(c.r.Context(), c.caller)
	if err != nil {
		return err
	}
	return sendList(c, slices.Values(losses), func(buffer []byte, loss state.Loss) (head, tail []byte) {
		buffer = strconv.AppendInt(append(buffer, `{"offset":`...), loss.Offset, 10)
		return append(appendString(append(buffer, `,"cause":`...), loss.Cause), '}'), nil
	})
}

func (c *call) acceptLosses() error {
	if err := c.checkContentType(); err != nil {
		return err
	}
	if err := c.Service.AcceptLosses(c.r.Context(), c.caller); err != nil {
		return err
	}
	return c.sendNothing()
}
