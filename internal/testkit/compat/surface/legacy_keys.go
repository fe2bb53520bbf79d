package main

import (
	"fmt"

	"kaas/meta/config"
)

func init() {
	for _, key := range config.LegacyKeys() {
		fmt.Println("key broker", key.Name)
	}
}
