package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/platform-engineering-labs/formae/pkg/model"
	"github.com/platform-engineering-labs/formae/pkg/plugin"
	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

// Plugin keeps no state: the notes are in the target's directory.
type Plugin struct{}

var _ plugin.ResourcePlugin = Plugin{}

// Note has the properties that the schema declares. Its name is its native id.
type Note struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

const extension = ".txt"

var (
	validName      = regexp.MustCompile(`^[A-Za-z0-9-]{1,64}$`)
	errName        = errors.New("a name has between 1 and 64 letters, digits and dashes")
	errNoDirectory = errors.New("the target's Directory must name an existing directory")
	errProperties  = errors.New("a note's name and text must be strings")
)

func (Plugin) RateLimit() model.RateLimitConfig {
	return model.RateLimitConfig{Scope: model.RateLimitScopeNamespace}
}

func (Plugin) DiscoveryFilters() []model.MatchFilter { return nil }

func (Plugin) LabelConfig() model.LabelConfig { return model.LabelConfig{DefaultQuery: "$.name"} }

func (Plugin) Create(ctx context.Context, req *resource.CreateRequest) (*resource.CreateResult, error) {
	plugin.LoggerFromContext(ctx).Debug("creating a note")
	// Link fails if the file exists, so a create never overwrites a note.
	return &resource.CreateResult{ProgressResult: save(req.TargetConfig, req.Properties, os.Link)}, nil
}

func (Plugin) Read(_ context.Context, req *resource.ReadRequest) (*resource.ReadResult, error) {
	var text []byte
	path, err := pathOf(req.TargetConfig, req.NativeID)
	if err == nil {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return &resource.ReadResult{ResourceType: req.ResourceType, ErrorCode: codeOf(err)}, nil
	}
	properties, err := json.Marshal(Note{Name: req.NativeID, Text: string(text)})
	return &resource.ReadResult{ResourceType: req.ResourceType, Properties: string(properties)}, err
}

func (Plugin) Update(_ context.Context, req *resource.UpdateRequest) (*resource.UpdateResult, error) {
	replace := func(draft, path string) error {
		if _, err := os.Stat(path); err != nil {
			return err
		}
		return os.Rename(draft, path)
	}
	return &resource.UpdateResult{ProgressResult: save(req.TargetConfig, req.DesiredProperties, replace)}, nil
}

func (Plugin) Delete(_ context.Context, req *resource.DeleteRequest) (*resource.DeleteResult, error) {
	path, err := pathOf(req.TargetConfig, req.NativeID)
	if err == nil {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return &resource.DeleteResult{ProgressResult: failure(err)}, nil
	}
	deleted := &resource.ProgressResult{OperationStatus: resource.OperationStatusSuccess, NativeID: req.NativeID}
	return &resource.DeleteResult{ProgressResult: deleted}, nil
}

// Status is called only after another method returned OperationStatusInProgress.
func (Plugin) Status(context.Context, *resource.StatusRequest) (*resource.StatusResult, error) {
	return nil, errors.New("this plugin finishes every operation at once")
}

func (Plugin) List(_ context.Context, req *resource.ListRequest) (*resource.ListResult, error) {
	directory, err := directoryOf(req.TargetConfig)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, err
	}
	page := &resource.ListResult{}
	for _, entry := range entries {
		// The entries are sorted, and a page's token is the file that it begins with.
		file := entry.Name()
		name, isNote := strings.CutSuffix(file, extension)
		if !isNote || !validName.MatchString(name) || req.PageToken != nil && file < *req.PageToken {
			continue
		}
		if len(page.NativeIDs) == int(req.PageSize) {
			page.NextPageToken = &file
			break
		}
		page.NativeIDs = append(page.NativeIDs, name)
	}
	return page, nil
}

// save writes a note to a draft file, which publish then moves to the note's path.
func save(targetConfig, properties json.RawMessage, publish func(draft, path string) error) *resource.ProgressResult {
	var note Note
	if json.Unmarshal(properties, &note) != nil {
		return failure(errProperties)
	}
	path, err := pathOf(targetConfig, note.Name)
	if err != nil {
		return failure(err)
	}
	draft, err := os.CreateTemp(filepath.Dir(path), ".draft-*")
	if err != nil {
		return failure(err)
	}
	defer os.Remove(draft.Name())
	_, err = draft.WriteString(note.Text)
	if err = errors.Join(err, draft.Close()); err == nil {
		err = publish(draft.Name(), path)
	}
	if err != nil {
		return failure(err)
	}
	return &resource.ProgressResult{
		OperationStatus:    resource.OperationStatusSuccess,
		NativeID:           note.Name,
		ResourceProperties: properties,
	}
}

func directoryOf(targetConfig json.RawMessage) (string, error) {
	var config struct{ Directory string }
	if json.Unmarshal(targetConfig, &config) != nil {
		return "", errNoDirectory
	}
	// A missing directory must not read as NotFound, which would mean that the note is gone.
	if info, err := os.Stat(config.Directory); err != nil || !info.IsDir() {
		return "", errNoDirectory
	}
	return config.Directory, nil
}

func pathOf(targetConfig json.RawMessage, name string) (string, error) {
	if !validName.MatchString(name) {
		return "", errName
	}
	directory, err := directoryOf(targetConfig)
	return filepath.Join(directory, name+extension), err
}

func failure(err error) *resource.ProgressResult {
	return &resource.ProgressResult{
		OperationStatus: resource.OperationStatusFailure,
		ErrorCode:       codeOf(err),
		StatusMessage:   err.Error(),
	}
}

func codeOf(err error) resource.OperationErrorCode {
	switch {
	case errors.Is(err, errName), errors.Is(err, errNoDirectory), errors.Is(err, errProperties):
		return resource.OperationErrorCodeInvalidRequest
	case errors.Is(err, fs.ErrNotExist):
		return resource.OperationErrorCodeNotFound
	case errors.Is(err, fs.ErrExist):
		return resource.OperationErrorCodeAlreadyExists
	case errors.Is(err, fs.ErrPermission):
		return resource.OperationErrorCodeAccessDenied
	}
	return resource.OperationErrorCodeInternalFailure
}
