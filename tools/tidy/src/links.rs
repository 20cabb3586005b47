//! Checks that references lead somewhere: the relative links and anchors in Markdown files, and the paths of the
//! manual's pages in all files.
//!
//! Anchors follow GitHub's rules. Only the Markdown that the tree uses is understood: a heading begins with `#`, and a
//! code span or the target of a link does not continue on the next line.

use std::collections::{BTreeMap, BTreeSet};

/// Paths that may name pages which do not exist: this file, for its tests, and the stored output of earlier releases.
const EXEMPT: [&str; 2] = ["tools/tidy/src/links.rs", "c-tests/fixtures/"];

/// The files of the tree, each with its anchors if it is a Markdown file.
#[derive(Default)]
pub struct Targets(BTreeMap<String, Option<BTreeSet<String>>>);

impl Targets {
    /// Adds a file. `text` is used only if it is a Markdown file.
    pub fn add(&mut self, name: &str, text: &str) {
        self.0.insert(name.to_owned(), name.ends_with(".md").then(|| anchors(text)));
    }

    /// The broken references in one file.
    pub fn check(&self, name: &str, text: &str) -> Vec<String> {
        let mut problems = Vec::new();
        let mut follow = |number: usize, from: &str, target: &str| {
            if let Some(fault) = self.fault(from, target) {
                problems.push(format!("{name}:{number}: {target}: {fault}"));
            }
        };
        if name.ends_with(".md") {
            for (number, line) in prose(text) {
                for target in links(&without_code(line)) {
                    follow(number, name, target);
                }
            }
        }
        if !EXEMPT.iter().any(|prefix| name.starts_with(prefix)) {
            for (number, line) in (1..).zip(text.lines()) {
                // Manual pages escape their hyphens.
                for page in pages(&line.replace("\\-", "-")) {
                    follow(number, "", page);
                }
            }
        }
        // The README's links are found by both searches.
        let mut seen = BTreeSet::new();
        problems.retain(|problem| seen.insert(problem.clone()));
        problems
    }

    /// Why a link from the file `from` to `target` is broken.
    fn fault(&self, from: &str, target: &str) -> Option<&'static str> {
        let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
        let Some(path) = resolve(from, path) else { return Some("leads out of the tree") };
        match self.0.get(&path) {
            Some(Some(anchors)) if !anchor.is_empty() && !anchors.contains(anchor) => Some("no such heading"),
            Some(_) => None,
            None if self.is_directory(&path) => None,
            None => Some("no such file"),
        }
    }

    fn is_directory(&self, path: &str) -> bool {
        path.is_empty() || self.0.keys().any(|name| name.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')))
    }
}

/// The path from the root of the tree that `path` stands for in the file `from`.
fn resolve(from: &str, path: &str) -> Option<String> {
    if path.is_empty() {
        return Some(from.to_owned());
    }
    let mut parts: Vec<&str> = if path.starts_with('/') { Vec::new() } else { from.split('/').collect() };
    parts.pop();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// The lines outside fenced and indented code blocks, each with its number and without its indentation.
fn prose(text: &str) -> Vec<(usize, &str)> {
    let mut lines = Vec::new();
    let mut fence: Option<&str> = None;
    // The column at which the text of the current list item begins. Code is indented by four columns more.
    let mut margin: usize = 0;
    let mut in_paragraph = false;
    for (number, line) in (1..).zip(text.lines()) {
        let content = line.trim();
        let indent = line[..line.len() - line.trim_start().len()].replace('\t', "    ").len();
        if let Some(opening) = fence {
            if content.starts_with(opening) && opening_fence(content) == Some(content) {
                fence = None;
            }
        } else if content.is_empty() {
            in_paragraph = false;
        } else if in_paragraph || indent < margin + 4 {
            if let Some(width) = list_marker(content) {
                margin = indent + width;
            } else if !in_paragraph {
                margin = margin.min(indent);
            }
            fence = opening_fence(content);
            in_paragraph = fence.is_none() && heading(content).is_none();
            if fence.is_none() {
                lines.push((number, content));
            }
        }
    }
    lines
}

/// The backticks or tildes with which this line opens a code block.
fn opening_fence(line: &str) -> Option<&str> {
    let mark = line.chars().next().filter(|mark| matches!(mark, '`' | '~'))?;
    let (fence, rest) = line.split_at(line.len() - line.trim_start_matches(mark).len());
    (fence.len() >= 3 && !rest.contains('`')).then_some(fence)
}

/// If the line begins a list item, the width of its marker and the following blank.
fn list_marker(line: &str) -> Option<usize> {
    let (marker, _) = line.split_once(' ')?;
    let is_number = marker.strip_suffix(['.', ')']).is_some_and(|digits| digits.parse::<u32>().is_ok());
    (is_number || matches!(marker, "-" | "*" | "+")).then_some(marker.len() + 1)
}

fn heading(line: &str) -> Option<&str> {
    let (marks, title) = line.split_once(' ')?;
    ((1..=6).contains(&marks.len()) && marks.chars().all(|mark| mark == '#')).then_some(title.trim())
}

/// The line without its code spans. A span ends at the next run of as many backticks as it began with.
fn without_code(line: &str) -> String {
    let mut text = String::new();
    let mut rest = line;
    while let Some(start) = rest.find('`') {
        text.push_str(&rest[..start]);
        let code = rest[start..].trim_start_matches('`');
        let ticks = &rest[start..rest.len() - code.len()];
        rest = code.split_once(ticks).map_or(code, |(_, after)| after);
    }
    text + rest
}

/// The texts that follow each `opening` in a line, up to one of the characters in `ends`.
fn enclosed<'a>(line: &'a str, opening: &str, ends: &[char]) -> Vec<&'a str> {
    line.split(opening).skip(1).filter_map(|rest| rest.split(ends).next()).collect()
}

/// The relative targets of a line's links, images, link definitions and HTML tags.
fn links(line: &str) -> Vec<&str> {
    let mut targets = enclosed(line, "](", &[')', ' ']);
    targets.extend(enclosed(line, " href=\"", &['"']));
    targets.extend(enclosed(line, " src=\"", &['"']));
    if let Some((label, rest)) = line.split_once(']') {
        // A label that begins with `^` belongs to a footnote.
        if label.starts_with('[') && !label.starts_with("[^") {
            targets.extend(rest.strip_prefix(": ").and_then(|rest| rest.split_whitespace().next()));
        }
    }
    targets.retain(|target| !target.contains(':'));
    targets
}

/// The paths of the manual's pages in a line, each with its anchor if it has one. URLs are left out.
fn pages(line: &str) -> Vec<&str> {
    let mut paths = Vec::new();
    for word in line.split_whitespace().filter(|word| !word.contains("://")) {
        for (start, _) in word.match_indices("docs/") {
            // In a manual page, a change of font such as `\fI` may precede the path.
            let before = word[..start].trim_end_matches("\\fI").trim_end_matches("\\fB");
            let rest = &word[start..];
            let end = rest.find(|c: char| !is_in_name(c) && !"./#".contains(c)).unwrap_or(rest.len());
            let path = rest[..end].trim_end_matches('.');
            if !before.ends_with(is_in_name) && (path.ends_with(".md") || path.contains(".md#")) {
                paths.push(path);
            }
        }
    }
    paths
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '-' | '_')
}

/// The anchors of a Markdown file: those of its headings, and those that HTML tags define.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in prose(text) {
        let tags = without_code(line);
        for attribute in [" id=\"", " name=\""] {
            anchors.extend(enclosed(&tags, attribute, &['"']).into_iter().map(str::to_owned));
        }
        if let Some(first) = heading(line).map(slug) {
            // A repeated heading gets a number.
            let mut anchor = first.clone();
            let mut count = 0;
            while !anchors.insert(anchor) {
                count += 1;
                anchor = format!("{first}-{count}");
            }
        }
    }
    anchors
}

/// The anchor of a heading: its visible text in lower case, without punctuation, and with a hyphen for each blank.
fn slug(title: &str) -> String {
    let mut parts = title.split("](");
    let mut visible = parts.next().unwrap_or_default().to_owned();
    visible.extend(parts.map(|part| part.split_once(')').map_or(part, |(_, after)| after)));
    visible.to_lowercase().replace(' ', "-").chars().filter(|character| is_in_name(*character)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The problems of a file in a tree that also has a page, a plot and a README.
    fn problems(name: &str, text: &str) -> Vec<String> {
        let mut targets = Targets::default();
        targets.add("README.md", "# Evensong\n");
        targets.add("docs/a/TWO-NODES.md", "# Two nodes\n\n## Fencing\n");
        targets.add("docs/a/plot.svg", "");
        targets.add(name, text);
        targets.check(name, text)
    }

    #[test]
    fn links_are_relative_to_their_file() {
        let text = "# Own\n[a](../a/TWO-NODES.md#fencing), [b](#own), ![c](../a/plot.svg \"Plot\"), [d](../a/),\n\
                    [`e`](../../README.md), [f](/README.md#evensong) and [g](https://example.org/docs/B.md#c)\n";
        assert_eq!(problems("docs/b/PAGE.md", text), [""; 0]);
    }

    #[test]
    fn broken_links_are_found_in_every_form() {
        for (line, problem) in [
            ("[a](TWO-NODES.md)", "TWO-NODES.md: no such file"),
            ("[a](docs/a/TWO)", "docs/a/TWO: no such file"),
            ("[a](docs/a/TWO-NODES.md#quorum)", "docs/a/TWO-NODES.md#quorum: no such heading"),
            ("[`a`](#Own)", "#Own: no such heading"),
            ("[a](../README.md)", "../README.md: leads out of the tree"),
            ("![a](plot.svg)", "plot.svg: no such file"),
            ("<img src=\"plot.svg\">", "plot.svg: no such file"),
            ("[a]: B.md", "B.md: no such file"),
        ] {
            assert_eq!(problems("PAGE.md", &format!("# Own\n{line}\n")), [format!("PAGE.md:2: {problem}")]);
        }
    }

    #[test]
    fn code_has_no_links_and_no_headings() {
        let text = "`[a](b)` and ``a ` [a](b)``\n\n````sh\n```\n# One\n[a](b)\n````\n\n    # Two\n    [a](b)\n";
        assert_eq!(problems("PAGE.md", text), [""; 0]);
        assert!(anchors(text).is_empty());
        assert_eq!(problems("PAGE.md", "~~~\n[a](b)\n~~~\n[a](c)\n"), ["PAGE.md:4: c: no such file"]);
    }

    #[test]
    fn the_indented_text_of_a_list_item_is_not_code() {
        let text = "1. One\n   - Two\n\n     [a](b)\n\n         [a](code)\n\nText\n    [a](c)\n\n    [a](code)\n";
        assert_eq!(problems("PAGE.md", text), ["PAGE.md:4: b: no such file", "PAGE.md:9: c: no such file"]);
    }

    #[test]
    fn anchors_follow_the_rules_of_github() {
        let text = "# Corosync's `two_node`, 3.1 & later\n## See [this](B.md) too\n## Keys\n## Keys\n## Keys\n\
                    #5 is no heading\n<a id=\"tag\"></a>\n";
        let expected = ["corosyncs-two_node-31--later", "keys", "keys-1", "keys-2", "see-this-too", "tag"];
        assert_eq!(Vec::from_iter(anchors(text)), expected);
    }

    #[test]
    fn pages_that_any_file_names_must_exist() {
        let text = "See docs/a/TWO-NODES.md. Or `docs/a/TWO-NODES.md#fencing`, docs/a/TWO\\-NODES.md, docs/*/PAGE.md\n\
                    and rustdocs/B.md.\n";
        assert_eq!(problems("a.rs", text), [""; 0]);
        for line in ["(docs/B.md).", "See docs/B.md.", "\\fIdocs/B.md\\fR", "/usr/share/doc/evensong/docs/B.md"] {
            assert_eq!(problems("a.rs", line), ["a.rs:1: docs/B.md: no such file"]);
            assert_eq!(problems("c-tests/fixtures/a", line), [""; 0]);
        }
        assert_eq!(problems("a.sh", "docs/a/TWO-NODES.md#a"), ["a.sh:1: docs/a/TWO-NODES.md#a: no such heading"]);
    }
}
