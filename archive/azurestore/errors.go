package azurestore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// describe turns an error of the SDK into one sentence with a remedy. It leaves out the request's
// URL, which may hold a SAS, and its id and time, so that a repeated failure has the same text.
func (s *store) describe(ctx context.Context, op objstore.Op, key string, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%s %s/%s: %w", op, s.url, key, context.Cause(ctx))
	}
	return httpstore.WithOutlook(s.describeCause(op, key, err), outlookOf(err))
}

func (s *store) describeCause(op objstore.Op, key string, err error) error {
	if e, ok := errors.AsType[tokenError](err); ok {
		return httpstore.SetupError(s.url, "the workload identity gets no token; check %s, %s and the "+
			"identity's federated credential (%.600q)", clientVariable, tenantVariable, e.reason)
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return httpstore.SetupError(s.url, "the host %s does not exist; check %s",
			e.Name, s.settings.addressVariables())
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return httpstore.SetupError(s.url, "%v; name the server's authority in SSL_CERT_FILE", e)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return httpstore.NoAnswer(s.url, e)
	}
	if e, ok := errors.AsType[*azcore.ResponseError](err); ok {
		return s.describeResponse(op, key, e)
	}
	return fmt.Errorf("%s %s/%s: %w", op, s.url, key, httpstore.WithoutAddresses(err))
}

func (s *store) describeResponse(op objstore.Op, key string, response *azcore.ResponseError) error {
	status, code := response.StatusCode, bloberror.Code(response.ErrorCode)
	switch {
	case code == bloberror.BlobNotFound && op == objstore.OpGet:
		return fmt.Errorf("%s/%s: %w", s.url, key, objstore.ErrNotFound)
	case status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%s/%s: %w", s.url, key, objstore.ErrShort)
	case code == bloberror.ContainerNotFound, code == bloberror.ContainerBeingDeleted:
		return httpstore.SetupError(s.url, "the container %s does not exist; create it, or check the URL and %s",
			s.url.Bucket, s.settings.addressVariables())
	case code == bloberror.BlobArchived, code == bloberror.BlobBeingRehydrated:
		return httpstore.SetupError(s.url, "%s is in the archive tier; rehydrate it, and keep lifecycle "+
			"rules away from the prefix", key)
	case code == bloberror.SnapshotsPresent:
		return httpstore.SetupError(s.url, "%s has snapshots and cannot be deleted; delete them", key)
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return s.describeDenial(op, response)
	case status < http.StatusRequestTimeout && outlookOf(response) != httpstore.Passing:
		return httpstore.SetupError(s.url, "the server answers a %s with %s; check the URL and %s",
			op, answerOf(response), s.settings.addressVariables())
	}
	return fmt.Errorf("%s: the server answers a %s with %s", s.url, op, answerOf(response))
}

func (s *store) describeDenial(op objstore.Op, response *azcore.ResponseError) error {
	code := bloberror.Code(response.ErrorCode)
	detail := bodyOf(response).AuthenticationErrorDetail // never printed: it quotes signatures
	switch {
	case strings.Contains(detail, "date header too old"):
		return httpstore.SetupError(s.url, "the clocks of this machine and the server differ too much; set the clock")
	case strings.Contains(detail, "specified time frame"), strings.Contains(detail, "Signed expiry time"):
		return httpstore.DeniedError(s.url, "the SAS has expired or is not valid yet; replace %s", s.settings.source)
	case code == bloberror.AuthorizationPermissionMismatch:
		return httpstore.DeniedError(s.url, "access is denied for a %s; a SAS needs the permissions rwdl, "+
			"and an identity the role Storage Blob Data Contributor", op)
	case code == bloberror.AuthenticationFailed, code == bloberror.InvalidAuthenticationInfo:
		return httpstore.DeniedError(s.url, "the server rejects the credentials with %s; check %s",
			code, s.settings.credentialVariables())
	case code == bloberror.AuthorizationFailure: // Azure's firewall, and Azurite's answer to a wrong key
		return httpstore.DeniedError(s.url, "the server rejects the credentials or this network with %s; "+
			"check %s, and the account's firewall", code, s.settings.credentialVariables())
	}
	return httpstore.DeniedError(s.url, "the server refuses a %s with %s; check %s",
		op, answerOf(response), s.settings.credentialVariables())
}

type errorBody struct{ Message, AuthenticationErrorDetail string }

// bodyOf is empty for a body that is no XML, such as a proxy's.
func bodyOf(response *azcore.ResponseError) errorBody {
	var body errorBody
	if runtime.UnmarshalAsXML(response.RawResponse, &body) != nil {
		return errorBody{}
	}
	return body
}

// answerOf has the first line of the server's message. The others are the request's id and time.
func answerOf(response *azcore.ResponseError) string {
	message, _, _ := strings.Cut(bodyOf(response).Message, "\n")
	message = regexp.MustCompile(`sig=[^&\s]*`).ReplaceAllString(message, "sig=REDACTED")
	text := strings.Trim(response.ErrorCode+": "+message, ": ")
	text = cmp.Or(text, http.StatusText(response.StatusCode))
	return fmt.Sprintf("%d %.600q", response.StatusCode, text)
}
