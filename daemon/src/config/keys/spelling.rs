//! Suggests a known word for a misspelled one.

/// Longer words are not compared, since all known words are shorter.
const WORD_MAX: usize = 64;

/// The candidate with the smallest edit distance from `word`. Returns `None` if no candidate is close enough, or if
/// `word` is empty or longer than `WORD_MAX`.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if word.is_empty() || word.len() > WORD_MAX {
        return None;
    }
    let word = word.to_ascii_lowercase();
    let allowed = (word.len() / 3).clamp(1, 3);
    candidates
        .into_iter()
        .filter(|candidate| !candidate.is_empty() && candidate.len().abs_diff(word.len()) <= allowed)
        .map(|candidate| (strsim::osa_distance(&word, candidate), candidate))
        .filter(|(edits, _)| *edits <= allowed)
        .min_by_key(|(edits, _)| *edits)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_words_are_found_and_far_ones_are_not() {
        let known = ["token", "totem", "two_node", "quorum", "join"];
        assert_eq!(nearest("tokenn", known), Some("token"));
        assert_eq!(nearest("two_nodes", known), Some("two_node"));
        assert_eq!(nearest("quorm", known), Some("quorum"));
        assert_eq!(nearest("Token", known), Some("token"));
        assert_eq!(nearest("jion", known), Some("join"));
        assert_eq!(nearest("bindnetaddr", known), None);
        assert_eq!(nearest("", known), None);
    }
}
