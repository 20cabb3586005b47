//! Extracts the names that a Rust source file refers to. It works on tokens, so it sees macro arguments and is not
//! misled by comments or strings. Items marked `#[cfg(test)]` are skipped.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, LexError, TokenStream, TokenTree};

/// The names in one file.
#[derive(Default)]
pub struct References {
    /// The paths that begin with `crate::` or `super::`, each as its segments from the crate root.
    pub paths: BTreeSet<Vec<String>>,
    /// The other paths of several segments, each appended to the path of its module. Some name a submodule.
    pub relative_paths: BTreeSet<Vec<String>>,
    /// For each name that a `use` introduces, the path that it stands for. Both start at the crate root, so a path into
    /// another crate looks like one into a submodule that does not exist.
    pub imports: BTreeMap<Vec<String>, Vec<String>>,
    /// Items of `evensong_shm`; `*` for a glob import or an alias of the crate.
    pub shm_items: BTreeSet<String>,
    pub identifiers: BTreeSet<String>,
    /// Literals as written, except in attributes and doc comments.
    pub literals: BTreeSet<String>,
}

impl References {
    /// Scans the source of the module that has the path `module` in its crate.
    pub fn of(source: &str, module: &[&str]) -> Result<References, LexError> {
        let mut references = References::default();
        references.scan(source.parse()?, &Vec::from_iter(module.iter().map(ToString::to_string)));
        Ok(references)
    }

    fn scan(&mut self, stream: TokenStream, module: &[String]) {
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
                (TokenTree::Ident(word), [name, TokenTree::Group(body), rest @ ..]) if word == "mod" => {
                    self.scan(body.stream(), &[module, &[name.to_string()]].concat());
                    remaining = rest;
                }
                // A visibility, such as `pub(in crate::ring)`, imports nothing.
                (TokenTree::Ident(word), [TokenTree::Group(scope), rest @ ..])
                    if word == "pub" && is_visibility(scope.stream()) =>
                {
                    remaining = rest;
                }
                (TokenTree::Ident(word), _) => {
                    if word == "use" {
                        self.import(rest, module);
                    }
                    let (before, path) = tokens.split_at(tokens.len() - rest.len() - 1);
                    let is_continued = before.last_chunk::<2>().is_some_and(|pair| after_separator(pair).is_some());
                    if !is_continued {
                        self.path(path, module);
                    }
                    self.identifiers.insert(word.to_string());
                }
                (TokenTree::Group(group), _) => self.scan(group.stream(), module),
                (TokenTree::Literal(literal), _) => self.literals.extend([literal.to_string()]),
                (TokenTree::Punct(_), _) => {}
            }
        }
    }

    /// Records the path at the start of `tokens`, which are part of `module`.
    fn path(&mut self, tokens: &[TokenTree], module: &[String]) {
        let [TokenTree::Ident(first), rest @ ..] = tokens else { return };
        if first == "crate" || first == "super" {
            self.paths.extend(expand(module.to_vec(), tokens));
        } else if first == "evensong_shm" {
            let paths = after_separator(rest).map_or(vec![Vec::new()], |items| expand(Vec::new(), items));
            self.shm_items.extend(paths.iter().map(|path| path.first().map_or("*", String::as_str).to_owned()));
        } else if after_separator(rest).is_some() {
            self.relative_paths.extend(expand(module.to_vec(), tokens));
        }
    }

    /// Records the names that a `use` in `module` introduces. `tokens` follow that keyword.
    fn import(&mut self, tokens: &[TokenTree], module: &[String]) {
        for (path, alias) in expand_with_aliases(module.to_vec(), tokens) {
            let Some(name) = alias.or_else(|| path.last().cloned()) else { continue };
            self.imports.insert([module, &[name]].concat(), path);
        }
    }
}

fn is(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// Whether these tokens in parentheses after `pub` limit the visibility. Otherwise they are the type of a tuple field.
fn is_visibility(stream: TokenStream) -> bool {
    let words: Vec<String> = stream.into_iter().map(|token| token.to_string()).collect();
    words.first().is_some_and(|first| first == "in" || words.len() == 1)
}

/// The tokens after a leading `::`.
fn after_separator(tokens: &[TokenTree]) -> Option<&[TokenTree]> {
    let (pair, rest) = tokens.split_first_chunk::<2>()?;
    pair.iter().all(|token| is(token, ':')).then_some(rest)
}

/// Resolves the path at the start of `tokens` relative to `base`. A list yields several paths: `a::{b::c, d}` gives
/// `a::b::c` and `a::d`.
fn expand(base: Vec<String>, tokens: &[TokenTree]) -> Vec<Vec<String>> {
    expand_with_aliases(base, tokens).into_iter().map(|(path, _)| path).collect()
}

/// Like [`expand`], but each path comes with the name that follows its `as`, if any.
fn expand_with_aliases(mut base: Vec<String>, tokens: &[TokenTree]) -> Vec<(Vec<String>, Option<String>)> {
    let [first, rest @ ..] = tokens else { return Vec::new() };
    match first {
        TokenTree::Group(list) => {
            let tokens: Vec<TokenTree> = list.stream().into_iter().collect();
            let paths = tokens.split(|token| is(token, ','));
            return paths.flat_map(|path| expand_with_aliases(base.clone(), path)).collect();
        }
        TokenTree::Ident(word) if word == "crate" => base.clear(),
        TokenTree::Ident(word) if word == "super" => base.truncate(base.len().saturating_sub(1)),
        TokenTree::Ident(word) if word == "self" => {}
        segment => base.push(segment.to_string()),
    }
    match (after_separator(rest), rest) {
        (Some(rest), _) => expand_with_aliases(base, rest),
        (None, [TokenTree::Ident(word), alias, ..]) if word == "as" => vec![(base, Some(alias.to_string()))],
        (None, _) => vec![(base, None)],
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
