package cache

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"

	"kaas/internal/limits"
	"kaas/meta"
)

// ConfigSecret is the Secret with the passwords of the dynamic broker configuration. A
// KafkaBrokerConfig refers to them by their keys in it. The Secret need not exist.
type ConfigSecret struct {
	Store meta.ResourceStore
	Name  string
}

// Read returns all passwords by their keys.
func (s ConfigSecret) Read(ctx context.Context) (map[string]string, error) {
	secret, _, err := s.get(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the Secret %s: %w", s.Name, err)
	}
	passwords := map[string]string{}
	for _, data := range []map[string]any{secret.Data, secret.StringData} {
		for key := range data {
			if value, ok := secret.Value(key); ok {
				passwords[key] = value
			}
		}
	}
	return passwords, nil
}

// Change adds and removes passwords, and leaves the others as they are.
func (s ConfigSecret) Change(ctx context.Context, add map[string]string, remove []string) error {
	for attempt := 0; ; attempt++ {
		err := s.changeOnce(ctx, add, remove)
		if err == nil {
			return nil
		}
		if attempt == limits.AdminRemoteConflictRetries || !errors.Is(err, meta.ErrConflict) && !errors.Is(err, meta.ErrAlreadyExists) {
			return fmt.Errorf("cannot write the Secret %s: %w", s.Name, err)
		}
	}
}

func (s ConfigSecret) changeOnce(ctx context.Context, add map[string]string, remove []string) error {
	secret, exists, err := s.get(ctx)
	if err != nil {
		return err
	}
	if secret.Data == nil {
		secret.Data = map[string]any{}
	}
	for key, password := range add {
		secret.Data[key] = base64.StdEncoding.EncodeToString([]byte(password))
	}
	for _, key := range remove {
		delete(secret.Data, key)
	}
	switch {
	case exists:
		_, err = s.Store.Update(ctx, secret)
	case len(add) > 0:
		_, err = s.Store.Create(ctx, secret)
	}
	return err
}

func (s ConfigSecret) get(ctx context.Context) (secret *meta.Secret, exists bool, err error) {
	object, err := s.Store.Get(ctx, meta.KindSecret, s.Name)
	if errors.Is(err, meta.ErrNotFound) {
		return &meta.Secret{APIVersion: meta.SecretAPIVersion, Kind: meta.KindSecret, Type: "Opaque", Metadata: meta.ObjectMeta{Name: s.Name}}, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	return object.(*meta.Secret), true, nil
}
