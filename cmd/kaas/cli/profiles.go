package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kaas/auth/clientconfig"
	"kaas/internal/text"
	"kaas/meta"
)

// profiles is the content of profiles.json.
type profiles struct {
	Current  string              `json:"current,omitempty"`
	Profiles map[string]*profile `json:"profiles"`
}

// profile stands for the flags that name a cluster.
type profile struct {
	Bootstrap     string            `json:"bootstrap,omitempty"`
	CommandConfig string            `json:"commandConfig,omitempty"`
	Properties    map[string]string `json:"properties,omitempty"`
}

func profilesPath() (string, error) {
	if path := os.Getenv("KAAS_PROFILES"); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "kaas", "profiles.json"), err
}

// readProfiles returns none for a user without a home directory.
func readProfiles() (*profiles, error) {
	all := &profiles{}
	path, err := profilesPath()
	if err != nil {
		return all, nil
	}
	data, err := os.ReadFile(filepath.Clean(path))
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	} else if err != nil {
		return nil, err
	}
	content, err := text.Decode(string(data))
	if err == nil {
		decoder := json.NewDecoder(strings.NewReader(content))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(all)
	}
	if err == nil && slices.Contains(slices.Collect(maps.Values(all.Profiles)), nil) {
		err = errors.New("a profile is null")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; correct or remove the file", path, meta.ExplainType(nil, err))
	}
	return all, nil
}

// write replaces the file in one step. Only its owner can read it, since it may hold passwords.
func (all *profiles) write() error {
	path, err := profilesPath()
	if err != nil {
		return fmt.Errorf("%w; name a file for the profiles in KAAS_PROFILES", err)
	}
	data, err := json.MarshalIndent(all, "", "  ")
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "profiles-*.tmp")
	if err != nil {
		return err
	}
	// Package vfs is for Linux only, and this command also runs on macOS and Windows.
	_, err = f.Write(append(data, '\n'))
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func (all *profiles) find(name string) (*profile, error) {
	if p := all.Profiles[name]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("there is no profile %s; see kaas profiles list", name)
}

// parseOverrides does not quote a malformed one, which may be a password.
func parseOverrides(settings []string) (map[string]string, error) {
	overrides := map[string]string{}
	for _, setting := range settings {
		key, value, ok := strings.Cut(setting, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, errors.New("-X takes key=value, such as -X security.protocol=SSL")
		}
		overrides[key] = value
	}
	return overrides, nil
}

// ProfileNames returns the names of all profiles.
func ProfileNames() ([]string, error) {
	all, err := readProfiles()
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(all.Profiles)), nil
}

// ListProfiles prints the profiles, without the values of their properties.
func ListProfiles(o Options) error {
	all, err := readProfiles()
	if err != nil {
		return err
	}
	type listed struct {
		Name          string   `json:"name"`
		Current       bool     `json:"current"`
		Bootstrap     string   `json:"bootstrap"`
		CommandConfig string   `json:"commandConfig"`
		Keys          []string `json:"keys"`
	}
	list, rows := []listed{}, table{heading: "PROFILE CURRENT BOOTSTRAP COMMAND-CONFIG KEYS"}
	for _, name := range slices.Sorted(maps.Keys(all.Profiles)) {
		p := all.Profiles[name]
		l := listed{name, name == all.Current, p.Bootstrap, p.CommandConfig, orEmpty(slices.Sorted(maps.Keys(p.Properties)))}
		list = append(list, l)
		rows.add(name, map[bool]string{true: "yes"}[l.Current], l.Bootstrap, l.CommandConfig, l.Keys)
	}
	return (&Session{Options: o}).print(list, rows)
}

func changeProfiles(o Options, name, result string, change func(*profiles) error) error {
	all, err := readProfiles()
	if err != nil {
		return err
	}
	return OneLine((&Session{Options: o}).changeEach("profile", []string{name}, func(string) (string, error) {
		if err := change(all); err != nil {
			return "", err
		}
		return result, all.write()
	}))
}

// SetProfile stores the options that are given, and keeps the profile's others. An empty value removes a property.
func SetProfile(o Options, name string) error {
	return changeProfiles(o, name, "set", func(all *profiles) error {
		overrides, err := parseOverrides(o.Overrides)
		switch {
		case err != nil:
			return err
		case !regexp.MustCompile(`^[\w.-]{1,100}$`).MatchString(name):
			return errors.New("the name of a profile has only letters, digits and ._-")
		case o.Bootstrap == "" && o.CommandConfig == "" && len(overrides) == 0:
			return errors.New("give the profile --bootstrap, --command-config or -X")
		}
		if all.Profiles == nil {
			all.Profiles = map[string]*profile{}
		}
		all.Profiles[name] = cmp.Or(all.Profiles[name], &profile{})
		return all.Profiles[name].update(o, overrides)
	})
}

// update makes paths absolute, since the profile is used from any directory.
func (p *profile) update(o Options, overrides map[string]string) (err error) {
	if p.Bootstrap = cmp.Or(o.Bootstrap, p.Bootstrap); o.CommandConfig != "" {
		if p.CommandConfig, err = filepath.Abs(o.CommandConfig); err != nil {
			return err
		}
	}
	if p.Properties == nil {
		p.Properties = map[string]string{}
	}
	for key, value := range overrides {
		if _, err := os.Stat(value); err == nil && strings.HasSuffix(key, ".location") {
			if value, err = filepath.Abs(value); err != nil {
				return err
			}
		}
		if p.Properties[key] = value; value == "" {
			delete(p.Properties, key)
		}
	}
	config, err := clientconfig.LoadWith(p.CommandConfig, p.Properties)
	if err == nil {
		_, err = config.Seeds(cmp.Or(p.Bootstrap, config.Bootstrap, DefaultBootstrap))
	}
	return err
}

// UseProfile makes a profile the current one, or with "" none.
func UseProfile(o Options, name string) error {
	return changeProfiles(o, cmp.Or(name, "(none)"), "is current", func(all *profiles) (err error) {
		if all.Current = name; name != "" {
			_, err = all.find(name)
		}
		return err
	})
}

// DeleteProfile leaves its client file alone.
func DeleteProfile(o Options, name string) error {
	return changeProfiles(o, name, "deleted", func(all *profiles) error {
		_, err := all.find(name)
		if delete(all.Profiles, name); all.Current == name {
			all.Current = ""
		}
		return err
	})
}
