//! Flags non-standard terms in the documentation and in the source: comments, names and messages.

/// Paths that are not checked: this file, which lists the terms, and the stored output of earlier releases.
const EXEMPT: [&str; 2] = ["tools/tidy/src/wording.rs", "c-tests/fixtures/"];

/// Each term, and what to write instead.
const TERMS: [(&[&str], &str); 7] = [
    (&["the", "original"], "name corosync or openais"),
    (&["whoever"], "name the node, client or user"),
    (&["anew"], "write \"again\""),
    (&["errand"], "write \"background task\""),
    (&["errands"], "write \"background tasks\""),
    (&["folder"], "write \"directory\""),
    (&["folders"], "write \"directories\""),
];

/// Finds the terms in one file: whole words in any case, also across a line break or inside a name with underscores.
pub fn check(name: &str, text: &str) -> Vec<String> {
    if EXEMPT.iter().any(|prefix| name.starts_with(prefix)) {
        return Vec::new();
    }
    let text = text.to_lowercase();
    let is_separator = |c: char| !c.is_alphanumeric();
    let words = (1..).zip(text.lines()).flat_map(|(line, text)| text.split(is_separator).map(move |word| (line, word)));
    let (lines, words): (Vec<usize>, Vec<&str>) = words.filter(|(_, word)| !word.is_empty()).unzip();
    let problem = |(at, line): (usize, &usize)| {
        let (term, remedy) = TERMS.iter().find(|(term, _)| words[at..].starts_with(term))?;
        Some(format!("{name}:{line}: \"{}\": {remedy}", term.join(" ")))
    };
    lines.iter().enumerate().filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_flagged_in_documentation_and_source() {
        let text = "Whoever starts anew gets the\n * original's result.\n";
        let names = ["README.md", "man/a.8", "include/a.h", "core/src/a.rs", "c-tests/c/a.c", "c-tests/fixtures/a"];
        assert_eq!(names.map(|name| check(name, text).len()), [3, 3, 3, 3, 3, 0]);
        assert_eq!(check("a.rs", "\nfn starts_anew()"), ["a.rs:2: \"anew\": write \"again\""]);
        assert!(check("README.md", "the originally renewed").is_empty());
    }
}
