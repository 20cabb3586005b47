//! Reads the documented declarations of a generated header. It relies on cbindgen's layout and is not a C parser.

use std::collections::BTreeMap;

/// What a declaration declares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Function,
    Type,
    Constant,
}

/// A declaration with its comment.
#[derive(Debug)]
pub struct Declaration {
    pub kind: Kind,
    pub name: String,
    /// The text of its comment, in Markdown.
    pub comment: String,
    /// C, without comments or a function's body.
    pub code: String,
    /// The name and comment of each documented field or enumerator.
    pub members: Vec<(String, String)>,
}

impl Declaration {
    /// Returns the parameter list of a function, or the whole code of any other declaration.
    pub fn parameters(&self) -> &str {
        self.code.split_once('(').filter(|_| self.kind == Kind::Function).map_or(&self.code, |(_, list)| list)
    }

    /// Whether this declaration has a parameter with this name. It is false for anything but a function or a callback.
    pub fn has_parameter(&self, name: &str) -> bool {
        self.code.ends_with(");") && self.parameters().split(',').any(|parameter| declared_name(parameter) == name)
    }

    /// Replaces `struct x` and `enum x` with the typedef name `x`. Corosync's headers declare those types without tags,
    /// so the manual pages should not show any.
    pub fn prefer_typedefs(&mut self, typedefs: &[Typedef<'_>]) {
        if !self.code.contains("struct ") && !self.code.contains("enum ") && !self.code.contains("union ") {
            return;
        }
        for Typedef { keyword, name } in typedefs {
            if !self.code.contains(name) {
                continue;
            }
            let opening = format!("{keyword} {name} {{");
            if let Some(body) = self.code.strip_prefix(&opening).and_then(|rest| rest.strip_suffix(';')) {
                self.code = format!("typedef {keyword} {{{body} {name};");
            }
            self.code = self.code.replace(&format!("{keyword} {name} "), &format!("{name} "));
        }
    }

    /// The text between each pair of backticks in the comments of this declaration.
    fn code_spans(&self) -> impl Iterator<Item = &str> {
        let comments = self.members.iter().map(|(_, comment)| comment).chain([&self.comment]);
        comments.flat_map(|comment| comment.split('`').skip(1).step_by(2))
    }
}

/// A line such as `typedef struct x x;`, which gives a type the name of its tag.
pub struct Typedef<'a> {
    keyword: &'a str,
    name: &'a str,
}

/// The typedefs in `headers` that give a type the name of its tag.
pub fn typedefs(headers: &str) -> Vec<Typedef<'_>> {
    let mut typedefs = Vec::new();
    for line in headers.lines() {
        let Some(words) = line.strip_prefix("typedef ").and_then(|rest| rest.strip_suffix(';')) else { continue };
        if let [keyword, tag, name] = Vec::from_iter(words.split(' '))[..] {
            if tag == name {
                typedefs.push(Typedef { keyword, name });
            }
        }
    }
    typedefs
}

/// Finds the declarations of a list by name. Its results are positions in that list, in ascending order.
pub struct Index<'a>(BTreeMap<&'a str, Vec<usize>>);

impl<'a> Index<'a> {
    pub fn new(declarations: &'a [Declaration]) -> Index<'a> {
        let mut positions: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (position, declaration) in declarations.iter().enumerate() {
            positions.entry(&declaration.name).or_default().push(position);
        }
        Index(positions)
    }

    /// The declarations that a comment of `user` names in backticks, alone or through a pattern such as `PREFIX_*`.
    pub fn mentioned_by(&self, user: &Declaration) -> Vec<usize> {
        let mut found = Vec::new();
        for span in user.code_spans() {
            match span.strip_suffix('*') {
                Some(prefix) if prefix.ends_with('_') => {
                    let matching = self.0.iter().filter(|(name, _)| name.starts_with(prefix));
                    found.extend(matching.flat_map(|(_, positions)| positions));
                }
                _ => found.extend(self.named(span.trim_start_matches("struct "))),
            }
        }
        found.sort_unstable();
        found
    }

    /// The declarations that `user` refers to, in a comment or in the code that its `parameters` returns.
    pub fn used_by(&self, user: &Declaration) -> Vec<usize> {
        let mut found = self.mentioned_by(user);
        for word in identifiers(user.parameters()) {
            found.extend(self.named(word));
        }
        found.sort_unstable();
        found
    }

    fn named(&self, name: &str) -> &[usize] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }
}

/// The declarations that follow a `/**` comment.
pub fn parse(header: &str) -> Vec<Declaration> {
    let mut lines = header.lines();
    let mut declarations = Vec::new();
    while lines.any(|line| line == "/**") {
        declarations.push(declaration(&mut lines));
    }
    declarations
}

fn comment(lines: &mut std::str::Lines<'_>) -> String {
    let body = lines.map(str::trim).take_while(|line| *line != "*/");
    body.map(|line| line.strip_prefix("* ").unwrap_or_default()).collect::<Vec<_>>().join("\n")
}

fn declaration(lines: &mut std::str::Lines<'_>) -> Declaration {
    let text = comment(lines);
    let (mut code, mut members, mut member_comment) = (String::new(), Vec::new(), None);
    while let Some(line) = lines.next() {
        if line.trim() == "/**" {
            member_comment = Some(comment(lines));
            continue;
        }
        members.extend(member_comment.take().map(|comment| (declared_name(line).to_owned(), comment)));
        // The body of an inline function is left out.
        code = if line == "{" && code.ends_with(')') { code + ";" } else { format!("{code}\n{line}") };
        if line.starts_with("#define") || code.ends_with(';') && code.matches('{').count() == code.matches('}').count()
        {
            break;
        }
    }
    let code = code.trim();
    let second_word = identifiers(code).nth(1).unwrap_or_default();
    let (kind, name) = match code.split_once('(') {
        _ if code.starts_with("#define") => (Kind::Constant, second_word),
        _ if code.starts_with("typedef") => (Kind::Type, declared_name(code.rsplit('}').next().unwrap_or(code))),
        Some((head, _)) if !head.contains('{') => (Kind::Function, declared_name(head)),
        _ => (Kind::Type, second_word),
    };
    Declaration { kind, name: name.to_owned(), comment: text, code: code.to_owned(), members }
}

fn identifiers(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// The name in `int name[2];`, `name = 1,` or `void (*name)(int)`.
fn declared_name(code: &str) -> &str {
    code.split(['[', '=', ')']).next().and_then(|head| identifiers(head).last()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_declaration_is_named() {
        for (code, kind) in [
            ("#define x (1 << 2)", Kind::Constant),
            ("typedef char x[N];", Kind::Type),
            ("typedef void (*x)(int a,\n    int b);", Kind::Type),
            ("typedef struct {\n  int a[2];\n} x;", Kind::Type),
            ("struct x {\n  void (*a)(void);\n};", Kind::Type),
            ("enum e x(void (*a)(void));", Kind::Function),
        ] {
            let parsed = parse(&format!("/**\n * Text.\n */\n{code}\nint y;\n"));
            let [found] = &parsed[..] else { panic!("{parsed:?}") };
            assert_eq!((found.kind, &*found.name, &*found.code, &*found.comment), (kind, "x", code, "Text."));
        }
    }
}
