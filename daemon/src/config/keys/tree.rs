//! A parsed file: its sections, keys and values, each with its line.

use crate::config::problem::Place;
use crate::config::text::blank;

/// A key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key, without its section.
    pub key: String,
    /// The value; may be empty.
    pub value: String,
    /// The line that has the entry.
    pub at: Place,
}

/// A section: keys and further sections, in the order of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    /// The names of the enclosing sections and of this one, joined by dots; empty for the top level.
    pub path: String,
    /// The line that opens it.
    pub at: Place,
    /// The line that closes it; 0 if none does.
    pub last_line: u32,
    /// Keys directly in it.
    pub entries: Vec<Entry>,
    /// Sections directly in it.
    pub sections: Vec<Section>,
    /// The number of blanks before the section's name. It helps to locate a missing closing brace.
    pub(super) indent: usize,
}

impl Section {
    /// An empty section.
    pub fn new(path: &str, at: &Place) -> Section {
        Section {
            path: path.to_owned(),
            at: at.clone(),
            last_line: 0,
            entries: Vec::new(),
            sections: Vec::new(),
            indent: 0,
        }
    }

    /// The section's own name.
    pub fn name(&self) -> &str {
        self.path.rsplit('.').next().unwrap_or_default()
    }

    /// The path of a key of this section.
    pub fn key_path(&self, key: &str) -> String {
        join(&self.path, key)
    }

    /// The last entry for `key` in this section.
    pub fn get(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().rfind(|entry| entry.key == key)
    }

    /// All sections with this path, in the order of the file, wherever they are nested.
    pub fn all<'a>(&'a self, path: &str) -> Vec<&'a Section> {
        let mut found = Vec::new();
        self.collect(path, &mut found);
        found
    }

    /// Removes `key` from all sections with this path, and adds `entry`, if given, to the first of them. If no section
    /// has this path, creates one for the entry.
    pub fn put(&mut self, path: &str, key: &str, entry: Option<Entry>) {
        self.each(path, &mut |section| section.entries.retain(|entry| entry.key != key));
        let mut entry = entry;
        self.each(path, &mut |section| section.entries.extend(entry.take()));
        if let Some(entry) = entry {
            let mut section = Section::new(path, &self.at);
            section.entries.push(entry);
            let outer = path.rsplit_once('.').map_or("", |(outer, _)| outer);
            let mut section = Some(section);
            self.each(outer, &mut |outer| outer.sections.extend(section.take()));
        }
    }

    fn each(&mut self, path: &str, work: &mut impl FnMut(&mut Section)) {
        if self.path == path {
            return work(self);
        }
        for section in self.sections.iter_mut().filter(|section| path.starts_with(&section.path)) {
            section.each(path, work);
        }
    }

    fn collect<'a>(&'a self, path: &str, found: &mut Vec<&'a Section>) {
        for section in &self.sections {
            if section.path == path {
                found.push(section);
            } else if path.starts_with(&section.path) {
                section.collect(path, found);
            }
        }
    }

    /// The effective entry for `key` in the sections with this path, which is the last one.
    pub fn last<'a>(&'a self, path: &str, key: &str) -> Option<&'a Entry> {
        let sections = self.all(path);
        sections.into_iter().flat_map(|section| &section.entries).rfind(|entry| entry.key == key)
    }

    /// Like `last`, but for a full path such as `totem.token`.
    pub fn find(&self, path: &str) -> Option<&Entry> {
        let (section, key) = path.rsplit_once('.')?;
        self.last(section, key)
    }
}

/// The path of `name` in the section with this `path`.
pub(super) fn join(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}

/// A parsed file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tree {
    /// The file as a section without a name.
    pub root: Section,
    /// Whether the braces were balanced. If not, keys may be in the wrong sections.
    pub balanced: bool,
}

/// The bytes of an entry's value in the `text` from which it was parsed. No-break spaces stay part of it, because
/// trimming them would change the cluster key of a running cluster.
pub fn raw_value<'a>(text: &'a [u8], entry: &Entry) -> &'a [u8] {
    let line = text.split(|byte| *byte == b'\n').nth(entry.at.line as usize - 1).unwrap_or_default();
    blank::trim_plain(line.splitn(2, |byte| *byte == b':').nth(1).unwrap_or_default())
}
