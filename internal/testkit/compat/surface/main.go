// Surface prints the interface of a commit of kaas, one item a line: commands, flags,
// configuration keys, metrics, HTTP routes, resource fields, API versions and make targets.
//
//	go run ./internal/testkit/compat/surface BINARY
//
// The tests copy this file into the checkout of a release that has no such program, so it may
// use only names that f4f0cdf exports. What needs newer names stands in the other files.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"kaas/admin"
	"kaas/broker"
	"kaas/meta/config"
	"kaas/obs"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: surface BINARY, in the root of the checkout that BINARY was built from")
		os.Exit(2)
	}
	keys()
	metrics()
	apiVersions()
	if err := errors.Join(commands(os.Args[1], nil), routes(), resourceFields(), makeTargets()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func keys() {
	for scope, keys := range map[string][]*config.Key{
		"topic": config.TopicKeys(), "broker": config.BrokerKeys(),
		"group": config.GroupKeys.Keys(), "client-metrics": config.ClientMetricsKeys.Keys(),
	} {
		for _, key := range keys {
			fmt.Println("key", scope, key.Name)
		}
	}
}

func metrics() {
	for _, family := range obs.Families {
		fmt.Println("metric", family.Name, family.Kind)
		for _, label := range family.Labels {
			fmt.Println("metric", family.Name, "label", label)
		}
	}
}

func apiVersions() {
	for _, api := range slices.Concat((&broker.Broker{}).APIs(), (&admin.Admin{}).APIs()) {
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			fmt.Println("api", api.Key, "version", version)
		}
	}
}

// commands prints a command, its flags and its subcommands, as shell completion names them.
func commands(binary string, path []string) error {
	name := strings.Join(append([]string{"kaas"}, path...), " ")
	fmt.Println("command", name)
	// Subcommands come from the completion of help. That of a command's own arguments may ask a broker.
	for _, words := range [][]string{slices.Concat(path, []string{"-"}), slices.Concat([]string{"help"}, path, []string{""})} {
		out, err := exec.Command(binary, append([]string{"__completeNoDesc"}, words...)...).Output()
		if err != nil {
			return fmt.Errorf("complete %s: %w", name, err)
		}
		for _, word := range strings.Fields(string(out)) {
			switch {
			case word[0] == ':' || word == "help":
			case word[0] == '-':
				fmt.Println("flag", name, word)
			case word == "completion" || len(path) > 2: // no commands of kaas, but values of arguments
			default:
				if err := commands(binary, append(slices.Clone(path), word)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

var routePattern = regexp.MustCompile(`\.Handle(?:Func)?\("([A-Z]+ /[^"]*)"`)

// routes prints the patterns that the source registers with a ServeMux.
func routes() error {
	return filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range routePattern.FindAllSubmatch(source, -1) {
			fmt.Println("route", string(match[1]))
		}
		return err
	})
}

type schema struct {
	Type       string
	Enum       []any
	Properties map[string]schema
	Items      *schema
}

func (s schema) print(path string) {
	fmt.Println("field", path, s.Type)
	for _, value := range s.Enum {
		fmt.Println("field", path, "value", value)
	}
	for name, property := range s.Properties {
		property.print(path + "." + name)
	}
	if s.Items != nil {
		s.Items.print(path + "[]")
	}
}

func resourceFields() error {
	files, err := filepath.Glob("deploy/crds/*.yaml")
	if err != nil {
		return err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var definition struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Name   string
					Schema struct{ OpenAPIV3Schema schema }
				}
			}
		}
		if err := yaml.Unmarshal(text, &definition); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		for _, version := range definition.Spec.Versions {
			version.Schema.OpenAPIV3Schema.print(version.Name + "/" + definition.Spec.Names.Kind)
		}
	}
	return nil
}

var phony = regexp.MustCompile(`(?m)^\.PHONY:(.*)$`)

func makeTargets() error {
	database, err := exec.Command("make", "--print-data-base", "--dry-run", "FORCE").Output()
	if err != nil {
		return fmt.Errorf("list make targets: %w", err)
	}
	for _, match := range phony.FindAllSubmatch(database, -1) {
		for _, target := range strings.Fields(string(match[1])) {
			fmt.Println("target", target)
		}
	}
	return nil
}
