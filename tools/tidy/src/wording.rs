//! Flags non-standard terms in the text that users read.

const USER_FACING: [&str; 4] = ["README.md", "docs/", "man/", "include/"];

/// Each term, and what to write instead.
const TERMS: [(&[&str], &str); 3] = [
    (&["the", "original"], "name corosync or openais"),
    (&["whoever"], "name the node, client or user"),
    (&["anew"], "write \"again\""),
];

/// The terms in one file: whole words in any case, also across a line break.
pub fn check(name: &str, text: &str) -> Vec<String> {
    if !USER_FACING.iter().any(|prefix| name.starts_with(prefix)) {
        return Vec::new();
    }
    let text = text.to_lowercase();
    let is_separator = |c: char| !c.is_alphanumeric() && c != '_';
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
    fn terms_are_flagged_in_user_facing_files_only() {
        let text = "Whoever starts anew gets the\n * original's result.\n";
        let names = ["README.md", "docs/A.md", "man/a.8", "include/a.h", "core/src/a.rs"];
        assert_eq!(names.map(|name| check(name, text).len()), [3, 3, 3, 3, 0]);
        assert_eq!(check("man/a.8", "\nanew"), ["man/a.8:2: \"anew\": write \"again\""]);
        assert!(check("README.md", "the originally `starts_anew`").is_empty());
    }
}
