package kube

import (
	"errors"
	"fmt"

	"kaas/meta"
)

// checkSchemaPartitions keeps the topic of the built-in schema registry from growing. The registry
// refuses a topic with several partitions, and they could never be removed again.
func (r *Reconciler) checkSchemaPartitions(name string, have, want int32) error {
	if name != meta.SchemasTopic || have == 0 || r.options.ValidateChange == nil {
		return nil
	}
	// The broker's configuration is behind ValidateChange, which allows a retention only while the
	// registry is off.
	err := r.options.ValidateChange(name, nil, map[string]string{"cleanup.policy": "delete"})
	if !errors.Is(err, meta.ErrSchemasTopic) {
		return nil
	}
	return &refusal{"InvalidPartitionCount",
		fmt.Sprintf("spec.partitions is %d, but %v, and must have one partition", want, meta.ErrSchemasTopic)}
}
