package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/text"
)

// Config providers (KIP-297, KIP-421, KIP-887, KIP-993) replace ${provider:key} and
// ${provider:path:key} in values. Kafka leaves a reference that it cannot resolve in the value;
// kaas returns an error. Errors name the reference and never what it stands for.

const (
	providersKey    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// providerClass is one of Kafka's config providers.
type providerClass struct {
	// allowlist is the name of its only parameter.
	allowlist string
	// get returns a value. allowlist is nil if the parameter is not set.
	get func(in *input, allowlist *string, path, key string) (string, error)
}

var providerClasses = map[string]providerClass{
	providerPackage + "EnvVarConfigProvider":    {"allowlist.pattern", provideVariable},
	providerPackage + "FileConfigProvider":      {"allowed.paths", provideProperty},
	providerPackage + "DirectoryConfigProvider": {"allowed.paths", provideFile},
	// Strimzi's provider, which Kafka took over.
	"io.strimzi.kafka.EnvVarConfigProvider": {"allowlist.pattern", provideVariable},
}

var reference = regexp.MustCompile(`\$\{[^}]*\}`)

// resolveReferences replaces the references in all values. What a provider returns is not
// searched for references again.
func (in *input) resolveReferences() {
	resolved := map[string]string{}
	for key, text := range in.values {
		if isProviderKey(key) {
			continue
		}
		value, err := in.resolveValue(key, text)
		if err != nil {
			in.unresolved[key] = fmt.Errorf("configuration %s: %w", in.describe(key), err)
		} else if value != text {
			resolved[key], in.written[key] = strings.TrimSpace(value), text
		}
	}
	maps.Copy(in.values, resolved)
}

func isProviderKey(key string) bool {
	return key == providersKey || strings.HasPrefix(key, providersKey+".")
}

// namesSecret says whether a name is that of a password key, with any prefix.
func namesSecret(name string) bool {
	name = "." + normalKey(name)
	return slices.ContainsFunc(BrokerKeys(), func(k *Key) bool { return k.Sensitive() && strings.HasSuffix(name, "."+k.Name) }) ||
		strings.HasSuffix(name, ".password")
}

func (in *input) resolveValue(key, text string) (string, error) {
	k := BrokerKey(key)
	secret := namesSecret(key)
	// A password or a CEL expression may contain "${name}" as plain text.
	freeText := secret || k != nil && k.OwnKey && strings.HasSuffix(key, ".policy")
	var err error
	size := len(text)
	value := reference.ReplaceAllStringFunc(text, func(match string) string {
		provider, rest, ok := strings.Cut(match[2:len(match)-1], ":")
		if err != nil || !ok && freeText {
			return match
		}
		var part string
		switch declared := slices.Contains(splitList(in.values[providersKey]), provider); {
		case !declared && secret:
			err = errors.New("it has a reference whose provider is not in config.providers")
		case !ok:
			err = fmt.Errorf("%q was not expanded; write the value itself, or ${env:NAME} with Kafka's EnvVarConfigProvider in config.providers", match)
		case !declared:
			err = fmt.Errorf("cannot resolve %q: its provider is not in config.providers", match)
		default:
			if part, err = in.provide(provider, rest); err != nil {
				err = fmt.Errorf("cannot resolve %q: %w", match, err)
			}
		}
		if size += len(part); size > limits.ConfigValueBytes {
			err = cmp.Or(err, fmt.Errorf("its value is larger than %d bytes", limits.ConfigValueBytes))
		}
		return part
	})
	return value, err
}

// provide asks a provider for "key" or "path:key".
func (in *input) provide(provider, pathAndKey string) (string, error) {
	prefix := providersKey + "." + provider + "."
	class, ok := providerClasses[in.values[prefix+"class"]]
	if !ok {
		return "", fmt.Errorf("%sclass must be EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider of the package %s; Java plug-ins cannot run in kaas",
			prefix, strings.TrimSuffix(providerPackage, "."))
	}
	var allowlist *string
	for key, value := range in.values {
		if key == prefix+"param."+class.allowlist {
			allowlist = &value
		} else if strings.HasPrefix(key, prefix) && key != prefix+"class" {
			// Most likely a misspelt allowlist, without which everything could be read.
			return "", fmt.Errorf("%s is unknown; the only parameter of this provider is %sparam.%s", in.describe(key), prefix, class.allowlist)
		}
	}
	path, key, ok := strings.Cut(pathAndKey, ":")
	if !ok {
		path, key = "", pathAndKey
	}
	return class.get(in, allowlist, path, key)
}

func provideVariable(in *input, pattern *string, path, name string) (string, error) {
	if path != "" {
		return "", errors.New("the form is ${provider:NAME}, without a path or a default")
	}
	if pattern != nil {
		allowed, err := regexp.Compile(`^(?:` + *pattern + `)$`)
		if err != nil {
			return "", fmt.Errorf("allowlist.pattern: %w", err)
		}
		if !allowed.MatchString(name) {
			return "", errors.New("the variable does not match allowlist.pattern")
		}
	}
	value, ok := lookupRaw(in.env, name)
	if !ok {
		return "", errors.New("the variable is not set")
	}
	return value, nil
}

func provideProperty(_ *input, allowed *string, path, key string) (string, error) {
	if err := checkProviderPath(allowed, path); err != nil {
		return "", err
	}
	properties, err := readProperties(path)
	if err != nil {
		return "", err
	}
	for _, p := range slices.Backward(properties) {
		if p.key == key {
			return p.value, nil
		}
	}
	return "", errors.New("the file does not have this key")
}

func provideFile(_ *input, allowed *string, dir, name string) (string, error) {
	if err := checkProviderPath(allowed, dir); err != nil {
		return "", err
	}
	if strings.Contains(name, "/") {
		return "", errors.New("the key must be the name of a file in the directory itself")
	}
	path := dir + "/" + name // not filepath.Join, which would resolve ".." before symbolic links
	if err := checkProviderPath(allowed, path); err != nil {
		return "", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", errors.New("it is not a regular file")
	}
	data, err := readSmallFile(path)
	if err != nil {
		return "", err
	}
	return text.Decode(string(data))
}

// checkProviderPath checks path against allowed.paths, with symbolic links resolved on both sides.
func checkProviderPath(allowed *string, path string) error {
	if path == "" {
		return errors.New("the form is ${provider:path:key}")
	}
	if allowed == nil || *allowed == "" {
		return nil
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	if target, err = filepath.Abs(target); err != nil {
		return err
	}
	inside := false
	for _, root := range splitList(*allowed) {
		if !filepath.IsAbs(root) {
			return fmt.Errorf("allowed.paths: %q is not an absolute path", root)
		}
		if root, err = filepath.EvalSymlinks(root); err != nil {
			return fmt.Errorf("allowed.paths: %w", err)
		}
		inside = inside || target == root || strings.HasPrefix(target, strings.TrimSuffix(root, "/")+"/")
	}
	if !inside {
		return errors.New("the path is outside allowed.paths")
	}
	return nil
}
