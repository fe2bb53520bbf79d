package s3env

import (
	"errors"
	"os"
	"slices"
	"strings"
)

// Variables returns the NAME=value pairs that make kaas use one endpoint with the test credentials.
// It then reads no configuration file and asks no metadata address.
func Variables(endpoint string) []string {
	return append(EndpointVariables(endpoint),
		"AWS_ACCESS_KEY_ID="+AccessKey,
		"AWS_SECRET_ACCESS_KEY="+SecretKey,
		"AWS_REGION="+Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE="+os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE="+os.DevNull,
		"AZURE_STORAGE_ACCOUNT="+Account,
		"AZURE_STORAGE_KEY="+AccountKey(),
	)
}

// EndpointVariables returns those of [Variables] that differ between a server and its proxies. They
// cover both kinds of URL, so that neither can lead to a cloud.
func EndpointVariables(endpoint string) []string {
	return []string{
		"AWS_ENDPOINT_URL=" + endpoint,
		"AZURE_STORAGE_SERVICE_ENDPOINT=" + endpoint + "/" + Account,
	}
}

// Environ returns the whole environment for a child process: that of this process, with [Variables] in
// place of all its cloud settings. For os/exec, a pair that the caller appends replaces an earlier one.
func Environ(endpoint string) []string {
	return append(slices.DeleteFunc(os.Environ(), isCloudSetting), Variables(endpoint)...)
}

// Setenv gives this process, and the children that inherit from it, the environment of [Environ].
func Setenv(endpoint string) (err error) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); isCloudSetting(pair) {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	for _, pair := range Variables(endpoint) {
		name, value, _ := strings.Cut(pair, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}

func isCloudSetting(pair string) bool {
	return strings.HasPrefix(pair, "AWS_") || strings.HasPrefix(pair, "AZURE_")
}
