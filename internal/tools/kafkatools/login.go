package kafkatools

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"kaas/internal/base/textenc"
	"kaas/internal/security/jaas"
	"kaas/meta/config"
)

// withJAASLogin adds the section KafkaClient of the JAAS file in KAFKA_OPTS to the overrides of a
// client that uses SASL and has no login of its own.
func withJAASLogin(commandConfig string, overrides []string) ([]string, error) {
	path := jaas.FileInOptions(os.Getenv("KAFKA_OPTS"))
	if path == "" {
		return overrides, nil
	}
	keys := map[string]string{}
	// A pipe can be read only once. The client reports a file that is missing.
	if info, err := os.Stat(commandConfig); err == nil && info.Mode().IsRegular() {
		keys, err = config.ReadClientKeys(commandConfig, func(key string) bool {
			return key == "security.protocol" || strings.HasPrefix(key, "sasl.")
		})
		if err != nil {
			return nil, fmt.Errorf("--command-config: %w", err)
		}
	}
	for _, setting := range overrides {
		key, value, _ := strings.Cut(setting, "=")
		keys[key] = value
	}
	usesSASL := strings.HasPrefix(strings.ToUpper(keys["security.protocol"]), "SASL")
	if !usesSASL || cmp.Or(keys["sasl.jaas.config"], keys["sasl.username"]) != "" {
		return overrides, nil
	}
	sections, err := readJAASFile(path)
	if err != nil {
		return nil, fmt.Errorf("the JAAS file in KAFKA_OPTS: %w", err)
	}
	if entries := sections["KafkaClient"]; len(entries) > 0 {
		overrides = append(overrides, "sasl.jaas.config="+entries[0])
	}
	return overrides, nil
}

func readJAASFile(path string) (map[string][]string, error) {
	data, err := os.ReadFile(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	text, err := textenc.Decode(string(data))
	if err != nil {
		return nil, err
	}
	return jaas.Sections(text)
}
