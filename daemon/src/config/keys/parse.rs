//! Parses `corosync.conf` into a tree of sections, with the syntax that corosync 3.1 accepts.
//!
//! Leading and trailing blanks are ignored, and a line that starts with `#` is a comment. A line with `{` opens a
//! section; otherwise a line with `:` is a setting; otherwise `}` closes a section. Quotes are part of the value.
//! Unlike corosync, this parser also allows a comment at the end of a line, unless that would change the meaning of a
//! file that corosync accepts. Parsing continues after an error.

use std::path::Path;
use std::sync::Arc;

use super::secret;
use super::table::{kind, Kind};
use super::tree::{join, Entry, Section, Tree};
use crate::config::problem::{Place, Problems};
use crate::config::text::blank;
use crate::config::text::quote::{quoted, QUOTED_MAX};

/// Longest line in bytes, the newline not counted.
pub const LINE_MAX: usize = 510;
/// Longest path of a key or section in bytes (corosync's `ICMAP_KEYNAME_MAXLEN` less the NUL).
pub const PATH_MAX: usize = 254;

/// Parses text that has passed through `encoding::normalize`. Syntax errors go to `problems`, and the valid lines go
/// into the tree.
///
/// A trailing comment that corosync would refuse shows that the file is not shared with corosync nodes. The file is
/// then parsed a second time, with trailing comments also removed from free-text values.
pub fn parse(text: &[u8], file: &Arc<Path>, problems: &mut Problems) -> Tree {
    let earlier = problems.clone();
    let (tree, comment) = read(text, file, false, problems);
    let Some(at) = comment else { return tree };
    *problems = earlier;
    problems
        .info(&at, "", "corosync cannot read a comment at the end of a line")
        .hint("for corosync nodes, put each comment on a line of its own");
    read(text, file, true, problems).0
}

/// Parses the text once. With `cuts_text`, trailing comments are also removed from free-text values. Also returns the
/// first trailing comment that corosync would refuse.
fn read(text: &[u8], file: &Arc<Path>, cuts_text: bool, problems: &mut Problems) -> (Tree, Option<Place>) {
    let root = Section::new("", &Place { file: file.clone(), line: 0 });
    let mut reader = Reader {
        open: vec![root],
        problems,
        balanced: true,
        suspect: None,
        lone_word: None,
        after_secret: false,
        cuts_text,
        first_comment: None,
        has_no_break: false,
    };
    let mut line = 0;
    for raw in text.split(|byte| *byte == b'\n') {
        line += 1;
        reader.take(raw, Place { file: file.clone(), line });
    }
    let comment = reader.first_comment.take();
    // A newline at the end does not begin another line.
    (reader.finish(if text.ends_with(b"\n") { line - 1 } else { line }), comment)
}

/// A section whose closing brace is indented less than its opening line. `opened` and `closed` are line numbers.
struct Suspect {
    path: String,
    opened: u32,
    closed: u32,
}

struct Reader<'a> {
    /// The open sections, outermost first; never empty.
    open: Vec<Section>,
    problems: &'a mut Problems,
    balanced: bool,
    /// The first misindented closing brace. It suggests where a missing brace belongs.
    suspect: Option<Suspect>,
    /// A single word on the previous line. It may be the name of a section whose brace is on the next line.
    lone_word: Option<(String, Place)>,
    /// Whether the previous line held the cluster key, which may continue on this line if an editor has wrapped it.
    after_secret: bool,
    /// Whether `#` starts a comment in free text too.
    cuts_text: bool,
    /// The first trailing comment that corosync would refuse.
    first_comment: Option<Place>,
    /// Whether a no-break space has been noted.
    has_no_break: bool,
}

impl Reader<'_> {
    fn take(&mut self, raw: &[u8], at: Place) {
        self.note_no_break(raw, &at);
        // Skip an empty line, a comment line, or a line with only a form feed.
        if let comment @ ([] | [b'#', ..] | b"\x0c") = blank::trim(raw) {
            if comment.contains(&b'\r') {
                self.problems.warning(&at, "", "mixed line ends: the text after the CR is part of the comment");
            }
            return;
        }
        let raw = self.without_comment(raw, &at);
        if raw.len() > LINE_MAX {
            self.problems.error(&at, "", format!("line has {} bytes; the limit is {LINE_MAX}", raw.len()));
            return;
        }
        if raw.contains(&0) {
            self.problems.error(&at, "", "line contains a NUL byte");
            return;
        }
        if self.take_secret(blank::trim(raw), &at) {
            return;
        }
        let (text, is_lossy) = blank::decode(raw);
        let line = blank_trim(&text);
        if is_lossy {
            self.problems.warning(
                &at,
                "",
                format!("line is not valid UTF-8; invalid bytes replaced: \"{}\"", raw.escape_ascii()),
            );
        }
        let indent = text.chars().take_while(|c| blank::CHARS.contains(c)).count();
        let word = self.lone_word.take();
        if let Some((before, after)) = line.split_once('{') {
            self.open_section(before, after, indent, &at, word);
            return;
        }
        if let Some((word, word_at)) = word {
            self.invalid_line(&word, &word_at);
        }
        if line.starts_with(';') || line.starts_with("// ") || line.starts_with("/*") {
            self.problems.error(&at, "", "comments start with \"#\"");
        } else if let Some((key, value)) = line.split_once(':') {
            self.entry(blank_trim(key), blank_trim(value), at);
        } else if line.contains('}') {
            self.close_section(line, indent, &at);
        } else if is_name(line) {
            self.lone_word = Some((line.to_owned(), at));
        } else {
            self.invalid_line(line, &at);
        }
    }

    /// Notes the first line in which a no-break space serves as white space.
    fn note_no_break(&mut self, line: &[u8], at: &Place) {
        let code = line.split(|byte| *byte == b'#').next().unwrap_or_default();
        if !self.has_no_break && code.splitn(2, |byte| b":{".contains(byte)).any(blank::has_no_break) {
            self.has_no_break = true;
            self.problems
                .info(at, "", "corosync reads a no-break space (U+00A0) as white space only in Latin-1, from 3.1.8")
                .hint("for corosync nodes and evensong 0.4.0 or older, replace each one with a space");
        }
    }

    /// Removes a trailing comment. After a free-text value, corosync treats the comment as part of the value. Because
    /// all nodes of a ring must read the same settings, this parser does the same, unless `cuts_text` is set. The value
    /// of an unknown key, and the cluster key, are never cut.
    fn without_comment<'a>(&mut self, line: &'a [u8], at: &Place) -> &'a [u8] {
        let may_end = |code: &&[u8]| matches!(code, [.., b'{' | b'}']) || blank::strip_last(code).is_some();
        let Some(code) = (0..line.len()).filter(|at| line[*at] == b'#').map(|at| &line[..at]).find(may_end) else {
            return line;
        };
        if let Some(colon) = code.iter().position(|byte| *byte == b':').filter(|_| !code.contains(&b'{')) {
            let key = std::str::from_utf8(blank::trim(&code[..colon])).unwrap_or_default();
            match kind(&self.top().path, key) {
                None | Some(Kind::Secret) => return line,
                Some(Kind::Text | Kind::Word(_)) if !self.cuts_text => return line,
                // A comment after these kinds of value is removed but not recorded in `first_comment`, so it causes no
                // second parse.
                Some(Kind::Obsolete(_) | Kind::Dscp) => return code,
                Some(_) => {}
            }
        }
        self.first_comment.get_or_insert_with(|| at.clone());
        code
    }

    /// Handles a line that may hold the cluster key, and makes no copy of the key. Returns false for any other line.
    fn take_secret(&mut self, line: &[u8], at: &Place) -> bool {
        let is_wrapped = self.after_secret && !line.iter().any(|byte| b":{}".contains(byte));
        let name = secret::name(&self.top().path, line);
        self.after_secret = is_wrapped || name.is_some();
        if let Some(name) =
            name.filter(|name| blank::trim(&line[name.len()..]).starts_with(b":") && !line.contains(&b'{'))
        {
            self.entry(name, "", at.clone());
        } else if self.after_secret {
            self.problems
                .error(at, "", "invalid line, not shown because it may hold the cluster key")
                .hint("write \"key: value\" on one line; the value cannot contain \"{\"");
        }
        self.after_secret
    }

    /// Reports a line that is neither a section nor a setting.
    fn invalid_line(&mut self, line: &str, at: &Place) {
        let problem =
            self.problems.error(at, "", format!("line {} is neither a section nor a key with a value", quoted(line)));
        if let Some((key, value)) = line.split_once('=').filter(|_| line.len() <= QUOTED_MAX) {
            problem.hint(format!("separate key and value with a colon: \"{}: {}\"", key.trim(), value.trim()));
        } else {
            problem.hint("a section is opened by \"name {\", a key is \"name: value\"");
        }
    }

    fn open_section(&mut self, before: &str, after: &str, indent: usize, at: &Place, word: Option<(String, Place)>) {
        let mut name = before.trim_end_matches(|c| c == ':' || blank::CHARS.contains(&c)).to_owned();
        let after = blank_trim(after);
        let mut opened = at.clone();
        if name.is_empty() {
            match word {
                Some((word, word_at)) => {
                    self.problems
                        .error(&word_at, &word, format!("the opening brace of section {word} is on a separate line"))
                        .hint("put the brace on the same line as the name: \"name {\"");
                    (name, opened) = (word, word_at);
                }
                None => {
                    self.problems.error(at, "", "section name missing before \"{\"");
                    name = "?".to_owned();
                }
            }
        } else if let Some((word, word_at)) = word {
            self.invalid_line(&word, &word_at);
        }
        if !after.is_empty() {
            let problem = self.problems.error(at, &name, format!("text after \"{{\": {}", quoted(after)));
            if name.contains(':') {
                problem.hint("a value cannot contain a brace: any line with \"{\" opens a section");
            } else {
                problem.hint("each key needs a line of its own");
            }
            if after.ends_with('}') || name.contains(':') {
                // The line opens no section that a later brace would close.
                return;
            }
        }
        let path = join(&self.top().path, &name);
        if path.len() > PATH_MAX {
            self.problems.error(at, "", format!("section path has {} bytes; the limit is {PATH_MAX}", path.len()));
            // Open the section under a short name, so that its closing brace still matches.
            name = "?".to_owned();
        }
        let path = join(&self.top().path, &name);
        if path.len() > PATH_MAX {
            self.balanced = false;
            return;
        }
        self.open.push(Section { path, at: opened, last_line: 0, entries: Vec::new(), sections: Vec::new(), indent });
    }

    fn entry(&mut self, key: &str, value: &str, at: Place) {
        let path = self.top().key_path(key);
        if path.len() > PATH_MAX {
            self.problems.error(&at, "", format!("key path has {} bytes; the limit is {PATH_MAX}", path.len()));
            return;
        }
        if key.is_empty() {
            let path = self.top().path.clone();
            self.problems.error(&at, &path, "key missing before \":\"");
            return;
        }
        if !is_name(key) {
            self.problems
                .error(&at, "", format!("{} is not a valid key", quoted(key)))
                .hint("letters, digits and . _ - / are allowed");
            return;
        }
        // The path becomes the name of a cmap key, which needs at least three characters.
        if path.len() < 3 {
            self.problems.error(&at, &path, "key outside of a section is shorter than 3 characters");
            return;
        }
        let entry = Entry { key: key.to_owned(), value: value.to_owned(), at };
        self.top().entries.push(entry);
    }

    fn close_section(&mut self, line: &str, indent: usize, at: &Place) {
        if line != "}" {
            self.problems
                .error(at, "", format!("text around the closing brace: {}", quoted(line)))
                .hint("\"}\" must be alone on its line");
        }
        if self.open.len() == 1 {
            self.problems.error(at, "", "closing brace without an open section");
            self.balanced = false;
            return;
        }
        let section = Section { last_line: at.line, ..self.open.pop().expect("checked above") };
        if indent < section.indent && self.suspect.is_none() {
            self.suspect = Some(Suspect { path: section.path.clone(), opened: section.at.line, closed: at.line });
        }
        self.top().sections.push(section);
    }

    fn top(&mut self) -> &mut Section {
        self.open.last_mut().expect("the root section must be open")
    }

    fn finish(mut self, last_line: u32) -> Tree {
        if let Some((word, at)) = self.lone_word.take() {
            self.invalid_line(&word, &at);
        }
        while self.open.len() > 1 {
            let section = self.open.pop().expect("checked above");
            self.balanced = false;
            let at = Place { file: section.at.file.clone(), line: last_line };
            let problem = self.problems.error(
                &at,
                &section.path,
                format!("closing brace missing for the section opened on line {}", section.at.line),
            );
            if let Some(suspect) = &self.suspect {
                problem.hint(format!(
                    "indentation suggests that the brace on line {} does not close {} opened on line {}; one may \
             be missing before it",
                    suspect.closed, suspect.path, suspect.opened
                ));
            }
            self.top().sections.push(section);
        }
        Tree { root: self.open.pop().expect("the root section must be open"), balanced: self.balanced }
    }
}

fn blank_trim(text: &str) -> &str {
    text.trim_matches(blank::CHARS)
}

/// Whether `text` is valid as the name of a key or section.
fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte))
}
