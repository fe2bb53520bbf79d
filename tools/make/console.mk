.PHONY: console

# Tests the web console in headless Chromium. SCREENSHOTS=DIR keeps pictures of the pages.
## End-to-end tests: the web console in headless Chromium
console: build
	KAAS_BIN=$(CURDIR)/kaas SCREENSHOTS='$(abspath $(SCREENSHOTS))' e2e/console/run
