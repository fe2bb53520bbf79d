// Command typecheck reports the type errors of packages for the GOOS and GOARCH of its environment,
// and exits with status 1 if there are any.
//
// It reads only source code. go build and go vet would compile every dependency for that system,
// which takes minutes.
package main

import (
	"log"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	patterns := os.Args[1:]
	if len(patterns) == 0 {
		log.Fatal("usage: typecheck PACKAGE...")
	}
	// With any lesser mode, Load has the dependencies compiled for their export data.
	const fromSource = packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	loaded, err := packages.Load(&packages.Config{Mode: fromSource}, patterns...)
	if err != nil {
		log.Fatal(err)
	}
	if len(loaded) == 0 {
		log.Fatalf("no package matches %v", patterns)
	}
	if packages.PrintErrors(loaded) > 0 {
		os.Exit(1)
	}
}
