package driver

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
)

// codeName returns Kafka's name of an error code, or the number if the code is unknown.
func codeName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	if err := kerr.TypedErrorForCode(code); err.Code == code {
		return err.Message
	}
	return strconv.Itoa(int(code))
}
