package s3env

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Put stores an object. Like the other calls in this file, it takes a whole key and bypasses the proxies.
func (s *Server) Put(key string, content []byte) error {
	_, err := s.call(http.MethodPut, "/"+key, nil, content)
	return err
}

// Get returns an object.
func (s *Server) Get(key string) ([]byte, error) { return s.call(http.MethodGet, "/"+key, nil, nil) }

// Delete removes an object.
func (s *Server) Delete(key string) error {
	_, err := s.call(http.MethodDelete, "/"+key, nil, nil)
	return err
}

// List returns the sizes of the objects whose keys have a prefix.
func (s *Server) List(prefix string) (map[string]int64, error) {
	if s.Kind == Azurite {
		return s.listBlobs(prefix)
	}
	sizes := map[string]int64{}
	for query := (url.Values{"list-type": {"2"}, "prefix": {prefix}}); ; {
		text, err := s.call(http.MethodGet, "", query, nil)
		if err != nil {
			return nil, err
		}
		var page struct {
			IsTruncated           bool
			NextContinuationToken string
			Contents              []struct {
				Key  string
				Size int64
			}
		}
		if err := xml.Unmarshal(text, &page); err != nil {
			return nil, err
		}
		for _, object := range page.Contents {
			sizes[object.Key] = object.Size
		}
		if !page.IsTruncated {
			return sizes, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// NewRequest returns a signed request for an object at a server or a proxy. The caller may add a Range header.
func NewRequest(method, endpoint, key string, body []byte) (*http.Request, error) {
	return signedRequest(method, endpoint, "/"+key, nil, body)
}

// signedRequest uses AWS Signature Version 4.
func signedRequest(method, endpoint, path string, query url.Values, body []byte) (*http.Request, error) {
	path = strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape("/" + Bucket + path))
	rawQuery := strings.ReplaceAll(query.Encode(), "+", "%20")
	request, err := http.NewRequest(method, endpoint+path+"?"+rawQuery, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	const algorithm, signed, payload = "AWS4-HMAC-SHA256", "host;x-amz-content-sha256;x-amz-date", "UNSIGNED-PAYLOAD"
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/" + Region + "/s3/aws4_request"
	canonical := sha256.Sum256([]byte(strings.Join([]string{method, path, rawQuery,
		"host:" + request.Host, "x-amz-content-sha256:" + payload, "x-amz-date:" + now, "", signed, payload}, "\n")))
	signature := []byte("AWS4" + SecretKey)
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, now, scope, canonical)) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	request.Header.Set("X-Amz-Date", now)
	request.Header.Set("X-Amz-Content-Sha256", payload)
	request.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, AccessKey, scope, signed, signature))
	return request, nil
}

func (s *Server) call(method, path string, query url.Values, body []byte) ([]byte, error) {
	newRequest := signedRequest
	if s.Kind == Azurite {
		newRequest = blobRequest
	}
	request, err := newRequest(method, s.Endpoint, path, query, body)
	if err != nil {
		return nil, err
	}
	return send(request)
}

func send(request *http.Request) ([]byte, error) {
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s: %s", request.Method, request.URL.Path, response.Status, text)
	}
	return text, err
}
