package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// An object is an item or a login.
type object struct {
	Name     string `json:"name"`
	Text     string `json:"text,omitempty"`
	Habit    string `json:"habit,omitempty"`
	Item     string `json:"item,omitempty"`
	Password string `json:"password,omitempty"`
	Serial   string `json:"serial,omitempty"`
}

// A store holds the objects of one type as the files NAME.Item or NAME.Login.
type store struct{ directory, extension string }

func openStore(targetConfig json.RawMessage, resourceType string) (store, error) {
	var config struct{ Directory string }
	if json.Unmarshal(targetConfig, &config) != nil || config.Directory == "" {
		return store{}, errors.New("the target has no Directory")
	}
	return store{config.Directory, "." + strings.TrimPrefix(resourceType, "HABITS::Store::")}, nil
}

func (s store) path(name string) string {
	return filepath.Join(s.directory, filepath.Base(name)+s.extension)
}

func (s store) load(name string) (found object, err error) {
	text, err := os.ReadFile(s.path(name))
	if err == nil {
		err = json.Unmarshal(text, &found)
	}
	return found, err
}

func (s store) save(saved object) error {
	text, _ := json.Marshal(saved)
	draft := s.path(saved.Name) + ".draft"
	return errors.Join(os.WriteFile(draft, text, 0o600), os.Rename(draft, s.path(saved.Name)))
}

func (s store) all() (objects []object) {
	paths, _ := filepath.Glob(s.path("*"))
	for _, path := range paths {
		if found, err := s.load(strings.TrimSuffix(path, s.extension)); err == nil {
			objects = append(objects, found)
		}
	}
	slices.SortFunc(objects, func(a, b object) int { return cmp.Compare(a.Name, b.Name) })
	return objects
}

// record appends a line to calls.log, which the tests read.
func (s store) record(format string, values ...any) {
	log, err := os.OpenFile(filepath.Join(s.directory, "calls.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		panic(err)
	}
	defer log.Close()
	fmt.Fprintf(log, format+"\n", values...)
}
