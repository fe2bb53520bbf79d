// Command gosec runs the rules and analyzers of github.com/securego/gosec on the package
// directories that it is given, and exits with status 1 if it finds something.
//
// gosec's own command links the clients of three AI services, which take minutes to compile.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/securego/gosec/v2"
	"github.com/securego/gosec/v2/analyzers"
	"github.com/securego/gosec/v2/rules"
	"golang.org/x/tools/go/packages"
)

func main() {
	exclude := flag.String("exclude", "", "rules that do not run, separated by spaces")
	allow := flag.String("allow", "", "findings that are accepted, as RULE:PATH separated by spaces; PATH is a prefix below the working directory")
	profile := flag.String("pgo", "off", "the build's profile, so that its compiled packages serve")
	flag.Parse()
	log.SetFlags(0)
	root, err := os.Getwd()
	if err != nil || flag.NArg() == 0 {
		log.Fatal("usage: gosec [-pgo FILE] [-exclude RULES] [-allow RULE:PATH] DIRECTORY...")
	}

	excluded := strings.Fields(*exclude)
	analyzer := gosec.NewAnalyzer(gosec.NewConfig(), false, true, false, runtime.GOMAXPROCS(0), log.New(io.Discard, "", 0))
	analyzer.LoadRules(rules.Generate(false, rules.NewRuleFilter(true, excluded...)).RulesInfo())
	analyzer.LoadAnalyzers(analyzers.Generate(false, analyzers.NewAnalyzerFilter(true, excluded...)).AnalyzersInfo())
	// Analyzer.Process would run the go command once for each directory.
	config := packages.Config{Mode: gosec.LoadMode, BuildFlags: []string{"-pgo=" + *profile}}
	loaded, err := packages.Load(&config, flag.Args()...)
	if err != nil {
		log.Fatal(err)
	}
	if packages.PrintErrors(loaded) > 0 {
		os.Exit(1)
	}
	for _, p := range loaded {
		analyzer.CheckRules(p)
		analyzer.CheckAnalyzers(p)
	}

	issues, metrics, _ := analyzer.Report()
	var findings []string
	for _, issue := range issues {
		file := strings.TrimPrefix(issue.File, root+"/")
		if !slices.ContainsFunc(strings.Fields(*allow), func(prefix string) bool { return strings.HasPrefix(issue.RuleID+":"+file, prefix) }) {
			findings = append(findings, fmt.Sprintf("%s:%s: %s: %s", file, issue.Line, issue.RuleID, issue.What))
		}
	}
	slices.Sort(findings)
	for _, finding := range findings {
		fmt.Println(finding)
	}
	fmt.Printf("gosec: %d findings in %d files\n", len(findings), metrics.NumFiles)
	if len(findings) > 0 || metrics.NumFiles == 0 {
		os.Exit(1)
	}
}
