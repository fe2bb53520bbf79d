package s3store

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

func (s *store) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	downloader := httpstore.Downloader{
		URL: s.url, Attempts: s.limits.Attempts, EndpointSetting: "AWS_ENDPOINT_URL",
		Request: s.requestRange, Describe: s.describe,
	}
	return downloader.Get(ctx, key, at, sizeBytes)
}

func (s *store) requestRange(ctx context.Context, key string, at, sizeBytes int64) (httpstore.Part, error) {
	client, err := s.connect(ctx)
	if err != nil {
		return httpstore.Part{}, err
	}
	request := &s3.GetObjectInput{Bucket: &s.url.Bucket, Key: new(s.url.Prefix + key)}
	if sizeBytes > 0 {
		request.Range = new(fmt.Sprintf("bytes=%d-%d", at, at+sizeBytes-1))
	} else if sizeBytes == objstore.Whole && at > 0 {
		request.Range = new(fmt.Sprintf("bytes=%d-", at))
	}
	response, err := client.GetObject(ctx, request)
	if err != nil {
		return httpstore.Part{}, s.describe(ctx, objstore.OpGet, key, err)
	}
	return httpstore.Part{Body: response.Body, Length: response.ContentLength, Range: response.ContentRange}, nil
}
