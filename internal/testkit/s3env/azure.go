package s3env

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Account is Azurite's storage account. It has the container [Bucket].
const Account = "kaastest"

// AccountKey returns the access key of [Account].
func AccountKey() string { return base64.StdEncoding.EncodeToString([]byte(SecretKey)) }

// SAS returns a shared access signature for the container, with permissions such as "rwdl".
func SAS(permissions string, expiry time.Time) url.Values {
	const version, resource = "2019-12-12", "c"
	end := expiry.UTC().Format(time.RFC3339)
	// The empty fields are the start; the policy, address and protocol; the snapshot and five headers.
	fields := []string{permissions, "", end, "/blob/" + Account + "/" + Bucket, "", "", "",
		version, resource, "", "", "", "", "", ""}
	mac := hmac.New(sha256.New, []byte(SecretKey))
	mac.Write([]byte(strings.Join(fields, "\n")))
	signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
	return url.Values{"sv": {version}, "sr": {resource}, "sp": {permissions}, "se": {end}, "sig": {signature}}
}

// SetTier moves a blob of Azurite to an access tier, such as Archive or Hot.
func (s *Server) SetTier(key, tier string) error {
	request, err := blobRequest(http.MethodPut, s.Endpoint, "/"+key, url.Values{"comp": {"tier"}}, nil)
	if err != nil {
		return err
	}
	request.Header.Set("X-Ms-Access-Tier", tier)
	_, err = send(request)
	return err
}

func blobRequest(method, endpoint, path string, query url.Values, body []byte) (*http.Request, error) {
	signed := SAS("rwdl", time.Now().Add(time.Hour))
	maps.Copy(signed, query)
	address := url.URL{Path: "/" + Account + "/" + Bucket + path, RawQuery: signed.Encode()}
	request, err := http.NewRequest(method, endpoint+address.String(), bytes.NewReader(body))
	if err == nil && method == http.MethodPut && query == nil {
		request.Header.Set("X-Ms-Blob-Type", "BlockBlob")
	}
	return request, err
}

func (s *Server) listBlobs(prefix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	query := url.Values{"restype": {"container"}, "comp": {"list"}, "prefix": {prefix}}
	for {
		text, err := s.call(http.MethodGet, "", query, nil)
		if err != nil {
			return nil, err
		}
		var page struct {
			NextMarker string
			Blobs      []struct {
				Name string
				Size int64 `xml:"Properties>Content-Length"`
			} `xml:"Blobs>Blob"`
		}
		if err := xml.Unmarshal(text, &page); err != nil {
			return nil, err
		}
		for _, blob := range page.Blobs {
			sizes[blob.Name] = blob.Size
		}
		if page.NextMarker == "" {
			return sizes, nil
		}
		query.Set("marker", page.NextMarker)
	}
}
