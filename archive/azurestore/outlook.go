package azurestore

import (
	"errors"
	"net"
	"net/http"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"kaas/archive/httpstore"
)

// outlookOf classifies an error of the SDK. Unlike with S3, a 409 lasts: it means an archived
// or immutable blob, for example.
func outlookOf(err error) httpstore.Outlook {
	if e, ok := errors.AsType[tokenError](err); ok {
		if httpstore.AsksForRetry(e.status) {
			return httpstore.Passing
		}
		return httpstore.LikelySetup
	}
	if httpstore.CannotConnect(err) {
		return httpstore.LikelySetup
	}
	response, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		return httpstore.Doubtful
	}
	switch status := response.StatusCode; {
	case httpstore.AsksForRetry(status), bloberror.HasCode(err, bloberror.MD5Mismatch):
		return httpstore.Passing
	case status > http.StatusNotImplemented:
		return httpstore.Doubtful
	case status == http.StatusUnauthorized: // a token may have expired
		return httpstore.LikelySetup
	case status == http.StatusNotFound && response.ErrorCode == "": // a proxy without its server
		return httpstore.LikelySetup
	}
	return httpstore.Lasting
}

// worthRepeating reports whether another attempt within seconds may succeed.
func worthRepeating(err error) bool {
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return false
	}
	outlook := outlookOf(err)
	return outlook == httpstore.Passing || outlook == httpstore.Doubtful || errors.As(err, new(*net.OpError))
}
