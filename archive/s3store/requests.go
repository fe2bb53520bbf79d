package s3store

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// s3DeleteKeys is S3's limit for one DeleteObjects request.
const s3DeleteKeys = 1000

// Put sends one request, never a multipart upload. The signature covers Content-MD5, which saves
// the SHA-256 of the body.
func (s *store) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	client, err := s.connect(ctx)
	if err != nil {
		return err
	}
	sum, err := httpstore.ContentMD5(ctx, s.url, key, body, sizeBytes)
	if err != nil {
		return err
	}
	_, err = client.PutObject(ctx, &s3.PutObjectInput{
		Bucket: &s.url.Bucket, Key: new(s.url.Prefix + key), Body: io.NewSectionReader(body, 0, sizeBytes),
		ContentLength: &sizeBytes, ContentMD5: new(base64.StdEncoding.EncodeToString(sum)),
	}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	if err != nil {
		return s.describe(ctx, objstore.OpPut, key, err)
	}
	return nil
}

func (s *store) List(ctx context.Context, prefix, after string) ([]objstore.Object, error) {
	client, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	request := &s3.ListObjectsV2Input{Bucket: &s.url.Bucket, Prefix: new(s.url.Prefix + prefix)}
	if start := startAfter(prefix, after); start != "" {
		request.StartAfter = new(s.url.Prefix + start)
	}
	found := httpstore.Listing{URL: s.url, Prefix: prefix, After: after, Limits: s.limits}
	for {
		page, err := client.ListObjectsV2(ctx, request)
		if err != nil {
			return nil, s.describe(ctx, objstore.OpList, prefix, err)
		}
		if page.IsTruncated == nil { // any web server answers 200, and that must not pass for an empty bucket
			return nil, httpstore.WithOutlook(s.setupError("the server's answer is no S3 listing; check AWS_ENDPOINT_URL"), httpstore.LikelySetup)
		}
		for _, o := range page.Contents {
			if err := found.Add(aws.ToString(o.Key), aws.ToInt64(o.Size), aws.ToTime(o.LastModified)); err != nil {
				return nil, err
			}
		}
		if !*page.IsTruncated {
			break
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(request.ContinuationToken) {
			return nil, found.Truncated()
		}
		request.ContinuationToken = page.NextContinuationToken
	}
	return found.Sorted(), nil
}

// startAfter returns a key up to after from which a listing may begin, or none. SeaweedFS omits objects if that
// key lies outside the listed directory, or names a directory.
func startAfter(prefix, after string) string {
	if !strings.HasSuffix(prefix, "/") || !strings.HasPrefix(after, prefix) {
		return ""
	}
	_, last := utf8.DecodeLastRuneInString(after)
	if strings.HasSuffix(after, "/") {
		last = 0
	}
	return after[:len(after)-last]
}

func (s *store) Delete(ctx context.Context, keys []string) error {
	for some := range slices.Chunk(keys, s3DeleteKeys) {
		client, err := s.connect(ctx)
		if err == nil {
			err = s.deleteTogether(ctx, client, some)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *store) deleteTogether(ctx context.Context, client *s3.Client, keys []string) error {
	list := &types.Delete{Quiet: new(true)}
	for _, key := range keys {
		list.Objects = append(list.Objects, types.ObjectIdentifier{Key: new(s.url.Prefix + key)})
	}
	result, err := client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &s.url.Bucket, Delete: list}, s3.WithAPIOptions(useContentMD5))
	if e, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && (e.HTTPStatusCode() == http.StatusNotImplemented || e.HTTPStatusCode() == http.StatusBadRequest) {
		return s.deleteEach(ctx, client, keys) // not every server has DeleteObjects
	} else if err != nil {
		return s.describe(ctx, objstore.OpDelete, keys[0], err)
	}
	for _, e := range result.Errors {
		if code := aws.ToString(e.Code); code == "AccessDenied" {
			return s.setupError("access is denied for a delete; allow s3:DeleteObject (the server says %.600q)", aws.ToString(e.Message))
		} else if code != "NoSuchKey" {
			return fmt.Errorf("%s: the server did not delete %q: %.300q", s.url, aws.ToString(e.Key), code+": "+aws.ToString(e.Message))
		}
	}
	return nil
}

func (s *store) deleteEach(ctx context.Context, client *s3.Client, keys []string) error {
	for _, key := range keys {
		_, err := client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.url.Bucket, Key: new(s.url.Prefix + key)})
		if err != nil && errorCode(err) != "NoSuchKey" {
			return s.describe(ctx, objstore.OpDelete, key, err)
		}
	}
	return nil
}

// useContentMD5 replaces the CRC-32 that the SDK sends with DeleteObjects, and that older servers refuse.
func useContentMD5(stack *middleware.Stack) error {
	if _, err := stack.Initialize.Remove("AWSChecksum:SetupInputContext"); err != nil {
		return err
	}
	if _, err := stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum"); err != nil {
		return err
	}
	return smithyhttp.AddContentChecksumMiddleware(stack)
}
