package logstore

import "path/filepath"

// RescanAside finds the *-stray directories that another process has put into the home log directory.
func (s *Store) RescanAside() error {
	for _, d := range s.dirs {
		if filepath.Clean(d.path) != filepath.Clean(s.known.Home()) {
			continue
		}
		entries, err := s.fs.List(d.path)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.Dir {
				s.strays.Add(d.Dir, e.Name)
			}
		}
	}
	return nil
}
