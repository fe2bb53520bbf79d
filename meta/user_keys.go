package meta

import "context"

// UserKeyStore is a ResourceStore that takes the SCRAM keys derived from a user's
// password even when the user's manifest is read-only.
type UserKeyStore interface {
	// UpdateUserKeys is Update for a change of spec.authentication.scram alone.
	UpdateUserKeys(ctx context.Context, user *KafkaUser) (Object, error)
}

// UpdateUserKeys writes through the store's UserKeyStore, or by Update.
func UpdateUserKeys(ctx context.Context, store ResourceStore, user *KafkaUser) (Object, error) {
	if keys, ok := store.(UserKeyStore); ok {
		return keys.UpdateUserKeys(ctx, user)
	}
	return store.Update(ctx, user)
}
