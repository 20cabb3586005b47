//! Extracts the names that a Rust source file refers to. It works on tokens, so it sees macro arguments and is not
//! misled by comments or strings. Items marked `#[cfg(test)]` are skipped.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, LexError, TokenStream, TokenTree};

/// The names in one file.
#[derive(Default)]
pub struct References {
    /// Items of the crate root, reached through `crate::` or `super::`.
    pub root_items: BTreeSet<String>,
    /// Items of `evensong_shm`; `*` for a glob import or an alias of the crate.
    pub shm_items: BTreeSet<String>,
    pub identifiers: BTreeSet<String>,
    /// Literals as written, except in attributes and doc comments.
    pub literals: BTreeSet<String>,
}

impl References {
    /// Scans a module that is `depth` levels below the crate root.
    pub fn of(source: &str, depth: usize) -> Result<References, LexError> {
        let mut references = References::default();
        references.scan(source.parse()?, depth);
        Ok(references)
    }

    fn scan(&mut self, stream: TokenStream, depth: usize) {
        let tokens: Vec<TokenTree> = stream.into_iter().collect();
        let mut remaining = &tokens[..];
        while let [token, rest @ ..] = remaining {
            remaining = rest;
            match (token, rest) {
                (_, [TokenTree::Group(attribute), item @ ..] | [_, TokenTree::Group(attribute), item @ ..])
                    if is(token, '#') =>
                {
                    let is_test = attribute.to_string().replace(' ', "") == "[cfg(test)]";
                    remaining = if is_test { after_item(item) } else { item };
                }
                (TokenTree::Ident(word), [_, TokenTree::Group(body), rest @ ..]) if word == "mod" => {
                    self.scan(body.stream(), depth + 1);
                    remaining = rest;
                }
                (TokenTree::Ident(word), _) => self.identifier(word.to_string(), rest, depth),
                (TokenTree::Group(group), _) => self.scan(group.stream(), depth),
                (TokenTree::Literal(literal), _) => self.literals.extend([literal.to_string()]),
                (TokenTree::Punct(_), _) => {}
            }
        }
    }

    fn identifier(&mut self, word: String, rest: &[TokenTree], depth: usize) {
        match word.as_str() {
            "crate" => self.root_items.extend(segments(rest, 0)),
            "super" => self.root_items.extend(segments(rest, depth.saturating_sub(1))),
            "evensong_shm" if rest.first().is_some_and(|next| is(next, ':')) => {
                self.shm_items.extend(segments(rest, 0))
            }
            "evensong_shm" => self.shm_items.extend(["*".to_owned()]),
            _ => {}
        }
        self.identifiers.insert(word);
    }
}

fn is(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// Skips `supers` leading `::super` segments of `path`, and returns the names that follow: `a` for `::a::b`, and `a`
/// and `c` for `::{a::b, c}`. Returns nothing if the path has fewer such segments.
fn segments(path: &[TokenTree], supers: usize) -> Vec<String> {
    let [colon, _, next, rest @ ..] = path else { return Vec::new() };
    match next {
        _ if !is(colon, ':') => Vec::new(),
        TokenTree::Ident(word) if word == "super" && supers > 0 => segments(rest, supers - 1),
        _ if supers > 0 => Vec::new(),
        TokenTree::Group(list) => {
            let tokens: Vec<TokenTree> = list.stream().into_iter().collect();
            tokens.split(|token| is(token, ',')).filter_map(<[_]>::first).map(ToString::to_string).collect()
        }
        _ => vec![next.to_string()],
    }
}

/// The tokens after the first item, statement, field or match arm.
fn after_item(tokens: &[TokenTree]) -> &[TokenTree] {
    let mut may_have_generics = false;
    let end = tokens.iter().position(|token| match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        TokenTree::Ident(word) => {
            may_have_generics |= ["fn", "impl", "struct", "enum", "type"].iter().any(|keyword| word == keyword);
            false
        }
        _ => is(token, ';') || (is(token, ',') && !may_have_generics),
    });
    end.map_or(&[], |end| &tokens[end + 1..])
}
