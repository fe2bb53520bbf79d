package azurestore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
)

const (
	clientVariable = "AZURE_CLIENT_ID"
	tenantVariable = "AZURE_TENANT_ID"
)

// identity exchanges the token of a pod's service account for one of Microsoft Entra ID. The SDK
// renews it, and reads the file again for that.
type identity struct{ azcore.TokenCredential }

func newIdentity(tokenFile string, common policy.ClientOptions) (azcore.TokenCredential, error) {
	options := &azidentity.WorkloadIdentityCredentialOptions{
		ClientOptions: common,
		ClientID:      variable(clientVariable),
		TenantID:      variable(tenantVariable),
		TokenFilePath: tokenFile,
		// Discovery would ask the public cloud about the host in AZURE_AUTHORITY_HOST.
		DisableInstanceDiscovery: true,
	}
	if options.ClientID == "" || options.TenantID == "" {
		return nil, fmt.Errorf("workload identity needs %s and %s; annotate the service account with "+
			"azure.workload.identity/client-id", clientVariable, tenantVariable)
	}
	credential, err := azidentity.NewWorkloadIdentityCredential(options)
	if err != nil {
		return nil, fmt.Errorf("%s or AZURE_AUTHORITY_HOST is invalid: %w", tenantVariable, err)
	}
	return identity{credential}, nil
}

// tokenError tells a failure to get a token from one of the request that needed it.
type tokenError struct {
	status int // of the authority's response, or 0
	reason string
}

func (e tokenError) Error() string { return e.reason }

// GetToken shortens the SDK's report, which has many lines and differs each time.
func (i identity) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := i.TokenCredential.GetToken(ctx, options)
	if err == nil {
		return token, nil
	}
	refusal, ok := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !ok || refusal.RawResponse == nil {
		return token, tokenError{reason: strings.Join(strings.Fields(err.Error()), " ")}
	}
	failure := tokenError{status: refusal.RawResponse.StatusCode, reason: refusal.RawResponse.Status}
	var body struct {
		Description string `json:"error_description"`
	}
	if runtime.UnmarshalAsJSON(refusal.RawResponse, &body) == nil && body.Description != "" {
		description, _, _ := strings.Cut(body.Description, "Trace ID:")
		failure.reason = strings.TrimSpace(description)
	}
	return token, failure
}
