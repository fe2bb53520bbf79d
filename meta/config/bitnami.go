package config

import "path/filepath"

// bitnamiStartScript exists in the test image, where it uses the files below.
const bitnamiStartScript = "/opt/bitnami/scripts/kafka/run.sh"

// BitnamiWarnings names the mounted files that Bitnami's image would use and the production image
// does not. namesJAASFile says that KAFKA_OPTS selects a JAAS file.
func (r containerRoot) BitnamiWarnings(namesJAASFile bool) (warnings []string) {
	if exists(string(r) + bitnamiStartScript) {
		return nil
	}
	if scripts := "/docker-entrypoint-initdb.d"; exists(string(r) + scripts) {
		warnings = append(warnings, "the scripts in "+scripts+" do not run, because this image has "+
			"no shell; use the image kaas-test, or KAFKA_CREATE_TOPICS")
	}
	for _, dir := range []string{"/bitnami/kafka/config", "/opt/bitnami/kafka/config"} {
		file := filepath.Join(dir, "kafka_jaas.conf")
		if !namesJAASFile && exists(string(r)+file) {
			warnings = append(warnings, file+" is not read; to let its users log in, "+
				"set KAFKA_OPTS=-Djava.security.auth.login.config="+file)
		}
	}
	return warnings
}
