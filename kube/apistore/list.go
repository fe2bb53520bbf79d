package apistore

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// kubernetesListPage is the number of objects in one response to a list. The API server collects a
// whole page before it sends a byte. With a megabyte for each object, the usual 500 can take it
// longer than kubernetesRequestTimeout, at every attempt.
const kubernetesListPage = 50

// list ignores the reflector's resourceVersion and reads the latest state. An API server that lags
// could answer with an older one, in which topics would look deleted.
func (s *source) list(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
	s.cache.beginList(s.namespace)
	list, allowed, started := &itemList{}, newAllowance(s.cache.rule), time.Now()
	keep := func(listed *item) {
		if listed.ours && allowed.admit(listed.object) {
			list.Items = append(list.Items, listed)
		}
	}
	for next := ""; ; {
		page, err := s.readPage(ctx, next, keep)
		if err != nil {
			return nil, &readError{err}
		}
		if list.ResourceVersion, next = page.ResourceVersion, page.Continue; next == "" {
			s.crowded, s.listDuration = allowed.crowded, time.Since(started)
			return list, nil
		}
	}
}

// readPage decodes one object at a time, because each may have a megabyte.
func (s *source) readPage(ctx context.Context, next string, each func(*item)) (metav1.ListMeta, error) {
	request := s.request().Param("limit", strconv.Itoa(kubernetesListPage))
	if next != "" {
		request.Param("continue", next)
	}
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(kubernetesRequestTimeout, cancel)
	defer silence.Stop()

	var page struct {
		Metadata metav1.ListMeta `json:"metadata"`
		Items    []struct{}      `json:"items"`
	}
	decodeItem := json.UnmarshalFromFunc(func(decoder *jsontext.Decoder, _ *struct{}) error {
		text, err := decoder.ReadValue()
		if err != nil {
			return err
		}
		listed, err := s.store.scope.decode(s.kind, text)
		if err != nil {
			return err
		}
		each(listed)
		silence.Reset(kubernetesRequestTimeout)
		s.cache.listProgress.Add(1)
		return nil
	})
	body, err := request.Stream(reading)
	if err == nil {
		defer body.Close()
		err = json.UnmarshalRead(body, &page, json.WithUnmarshalers(decodeItem), jsontext.AllowInvalidUTF8(true))
	}
	switch {
	case err != nil && reading.Err() != nil:
		err = translate(ctx, s.location(), context.DeadlineExceeded)
	case err != nil:
		err = translate(ctx, s.location(), err)
	case page.Metadata.ResourceVersion == "":
		err = fmt.Errorf("%s: the response is not a Kubernetes list", s.location())
	}
	return page.Metadata, err
}
