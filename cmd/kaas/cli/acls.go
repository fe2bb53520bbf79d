package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
)

// ACLs stands for every combination of its principals, resources and operations.
type ACLs struct {
	Principals, Operations           []string
	Topics, Groups, TransactionalIDs []string
	Cluster, Prefixed, Deny          bool
	Host                             string
}

// acl is one binding. The enums are written by their names, in JSON too.
type acl struct {
	Principal    string                      `json:"principal"`
	Host         string                      `json:"host"`
	ResourceType kmsg.ACLResourceType        `json:"resourceType"`
	ResourceName string                      `json:"resourceName"`
	PatternType  kmsg.ACLResourcePatternType `json:"patternType"`
	Operation    kmsg.ACLOperation           `json:"operation"`
	Permission   kmsg.ACLPermissionType      `json:"permission"`
}

func (a acl) String() string {
	return fmt.Sprintf("%s %v %v on %v %v %s from %s", a.Principal, a.Permission, a.Operation, a.PatternType, a.ResourceType, a.ResourceName, a.Host)
}

// principal adds the type to a bare user name.
func principal(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}

func (a ACLs) resources() []acl {
	var resources []acl
	add := func(kind kmsg.ACLResourceType, names ...string) {
		for _, name := range names {
			resource := acl{ResourceType: kind, ResourceName: name, PatternType: kmsg.ACLResourcePatternTypeLiteral}
			if a.Prefixed && kind != kmsg.ACLResourceTypeCluster {
				resource.PatternType = kmsg.ACLResourcePatternTypePrefixed
			}
			resources = append(resources, resource)
		}
	}
	add(kmsg.ACLResourceTypeTopic, distinct(a.Topics)...)
	add(kmsg.ACLResourceTypeGroup, distinct(a.Groups)...)
	add(kmsg.ACLResourceTypeTransactionalId, distinct(a.TransactionalIDs)...)
	if a.Cluster {
		add(kmsg.ACLResourceTypeCluster, "kafka-cluster")
	}
	return resources
}

// bindings has no wildcards of its own, so a deletion removes only what was named.
func (a ACLs) bindings() ([]acl, error) {
	resources := a.resources()
	if len(a.Principals) == 0 || len(a.Operations) == 0 || len(resources) == 0 {
		return nil, errors.New("name --principal, --operation, and one of --topic, --group, --transactional-id and --cluster")
	}
	if slices.Contains(slices.Concat(a.Principals, a.Topics, a.Groups, a.TransactionalIDs, []string{a.Host}), "") {
		return nil, errors.New("a principal, resource or host is empty; write '*' for all")
	}
	var bindings []acl
	for _, name := range distinct(a.Operations) {
		operation, err := kmsg.ParseACLOperation(name)
		if err != nil || operation == kmsg.ACLOperationAny {
			return nil, fmt.Errorf("unknown operation %q; use all, read, write, create, delete, alter, describe, describe-configs, alter-configs, cluster-action or idempotent-write", name)
		}
		for _, who := range distinct(a.Principals) {
			for _, b := range resources {
				b.Principal, b.Host, b.Operation, b.Permission = principal(who), a.Host, operation, kmsg.ACLPermissionTypeAllow
				if a.Deny {
					b.Permission = kmsg.ACLPermissionTypeDeny
				}
				bindings = append(bindings, b)
			}
		}
	}
	return bindings, nil
}

// Check reports what is missing for a creation or a deletion.
func (a ACLs) Check() error {
	_, err := a.bindings()
	return err
}

// Summary lists the bindings for a question. Check must have passed.
func (a ACLs) Summary() string {
	bindings, _ := a.bindings()
	names := make([]string, len(bindings))
	for i, b := range bindings {
		names[i] = b.String()
	}
	return Named("ACL", names)
}

// selects reports whether b is for one of the principals and applies to one of the resources.
func (a ACLs) selects(b acl, resources []acl) bool {
	if len(a.Principals) > 0 && !slices.ContainsFunc(a.Principals, func(name string) bool { return principal(name) == b.Principal }) {
		return false
	}
	return len(resources) == 0 || slices.ContainsFunc(resources, func(r acl) bool {
		if b.PatternType == kmsg.ACLResourcePatternTypePrefixed {
			return r.ResourceType == b.ResourceType && strings.HasPrefix(r.ResourceName, b.ResourceName)
		}
		return r.ResourceType == b.ResourceType && (b.ResourceName == "*" || b.ResourceName == r.ResourceName)
	})
}

func sortACLs(list []acl) {
	slices.SortFunc(list, func(a, b acl) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.ResourceName, b.ResourceName),
			cmp.Compare(a.PatternType, b.PatternType), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Host, b.Host))
	})
}

func aclTable(list []acl) table {
	rows := table{heading: "PRINCIPAL PERMISSION OPERATION RESOURCE NAME PATTERN HOST"}
	for _, a := range list {
		rows.add(a.Principal, a.Permission, a.Operation, a.ResourceType, a.ResourceName, a.PatternType, a.Host)
	}
	return rows
}

func (s *Session) printACLs(list []acl, failed failures) error {
	sortACLs(list)
	if len(list) > 0 || len(failed) == 0 || s.JSON {
		failed.add(s.print(orEmpty(list), aclTable(list)))
	}
	return failed.err()
}

func codeFailure(kind, name string, code int16, message *string) error {
	return failure(kind, name, kerr.ErrorForCode(code), *cmp.Or(message, new("")))
}

// ListACLs prints the ACLs of the filter's principals that apply to its resources; by default all.
func (s *Session) ListACLs(ctx context.Context, filter ACLs) error {
	list, err := s.allACLs(ctx)
	if err != nil {
		return err
	}
	resources := filter.resources()
	return s.printACLs(slices.DeleteFunc(list, func(b acl) bool { return !filter.selects(b, resources) }), nil)
}

func (s *Session) allACLs(ctx context.Context) ([]acl, error) {
	request := kmsg.NewPtrDescribeACLsRequest()
	request.ResourceType, request.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	request.Operation, request.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	response, err := request.RequestWith(ctx, s.client)
	if err == nil {
		err = codeFailure("ACLs", "", response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	var list []acl
	for _, r := range response.Resources {
		for _, a := range r.ACLs {
			list = append(list, acl{a.Principal, a.Host, r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Operation, a.PermissionType})
		}
	}
	return list, nil
}

// CreateACLs prints the ACLs that it has created.
func (s *Session) CreateACLs(ctx context.Context, a ACLs) error {
	bindings, err := a.bindings()
	if err != nil {
		return err
	}
	err = auth.CheckHost(a.Host)
	if errors.Is(err, auth.ErrMalformedSubnet) { // an older broker would store it
		return err
	}
	if err != nil {
		s.notice("%v", err)
	}
	request := kmsg.NewPtrCreateACLsRequest()
	for _, b := range bindings {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{Principal: b.Principal, Host: b.Host, ResourceType: b.ResourceType,
			ResourceName: b.ResourceName, ResourcePatternType: b.PatternType, Operation: b.Operation, PermissionType: b.Permission})
	}
	response, err := request.RequestWith(ctx, s.client)
	if err != nil || len(response.Results) != len(bindings) {
		return failure("ACL", "", cmp.Or(err, answered(false)), "")
	}
	var created []acl
	var failed failures
	for i, r := range response.Results {
		if !failed.add(codeFailure("ACL", bindings[i].String(), r.ErrorCode, r.ErrorMessage)) {
			created = append(created, bindings[i])
		}
	}
	return s.printACLs(created, failed)
}

// DeleteACLs prints the ACLs that it has deleted. One that does not exist is an error.
func (s *Session) DeleteACLs(ctx context.Context, a ACLs) error {
	bindings, err := a.bindings()
	if err != nil {
		return err
	}
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, b := range bindings {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{Principal: &b.Principal, Host: &b.Host, ResourceType: b.ResourceType,
			ResourceName: &b.ResourceName, ResourcePatternType: b.PatternType, Operation: b.Operation, PermissionType: b.Permission})
	}
	response, err := request.RequestWith(ctx, s.client)
	if err != nil || len(response.Results) != len(bindings) {
		return failure("ACL", "", cmp.Or(err, answered(false)), "")
	}
	var deleted []acl
	var failed failures
	for i, r := range response.Results {
		name := bindings[i].String()
		err := codeFailure("ACL", name, r.ErrorCode, r.ErrorMessage)
		for _, match := range r.MatchingACLs {
			err = cmp.Or(err, codeFailure("ACL", name, match.ErrorCode, match.ErrorMessage))
		}
		if err == nil && len(r.MatchingACLs) == 0 {
			err = fmt.Errorf("there is no ACL %s; see kaas acls list", name)
		}
		if !failed.add(err) {
			deleted = append(deleted, bindings[i])
		}
	}
	return s.printACLs(deleted, failed)
}
