//! Writes man(7) source from the Markdown of doc comments: paragraphs, lists and code spans.

/// The width available for code on an 80-column terminal.
const CODE_WIDTH: usize = 71;

/// A page being written.
pub struct Roff(String);

impl Roff {
    /// Begins a page with its NAME section. `summary` is a sentence.
    pub fn new(name: &str, summary: &str) -> Roff {
        let mut summary = summary.trim_end_matches('.').replace('`', "");
        if summary.chars().nth(1).is_some_and(char::is_lowercase) {
            summary.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
        }
        Roff(format!(
            ".\\\" Generated from the library's doc comments by `cargo run -p evensong-headers`.\n\
             .TH {name} 3 \"2026\" \"evensong\" \"\\&\"\n.nh\n.ad l\n.SH NAME\n{name} \\- {}\n",
            escape(&summary)
        ))
    }

    pub fn section(&mut self, title: &str) {
        self.0 += &format!(".SH {title}\n");
    }

    pub fn subsection(&mut self, title: &str) {
        self.0 += &format!(".SS {title}\n");
    }

    /// C code. A long prototype gets one line per parameter.
    pub fn code(&mut self, code: &str) {
        let joined = code.split_whitespace().collect::<Vec<_>>().join(" ");
        let code = match joined.rsplit_once('(').filter(|_| code.ends_with(");")) {
            Some(_) if joined.len() <= CODE_WIDTH => joined.clone(),
            Some((head, parameters)) => format!("{head}(\n    {}", parameters.replace(", ", ",\n    ")),
            None => code.to_owned(),
        };
        self.paragraph();
        self.0 += ".nf\n";
        for line in code.lines() {
            let line = match line.rsplit_once(' ').filter(|_| line.len() > CODE_WIDTH) {
                Some((kind, name)) => format!("{kind}\n      {name}"),
                None => line.to_owned(),
            };
            self.0 += &format!("\\fB{}\\fR\n", escape(&line));
        }
        self.0 += ".fi\n";
    }

    /// A whole program.
    pub fn example(&mut self, source: &str) {
        self.0 += ".EX\n";
        for line in source.lines() {
            self.0 += &format!("\\&{}\n", escape(&line.replace('\t', "    ")).replace('\'', "\\(aq"));
        }
        self.0 += ".EE\n";
    }

    /// Adds Markdown text. Code spans are bold, or italic if they are parameters. A list item that begins with a code
    /// span and a colon becomes a tagged paragraph.
    pub fn text(&mut self, markdown: &str, is_parameter: &dyn Fn(&str) -> bool) {
        for block in markdown.split("\n\n").map(str::trim).filter(|block| !block.is_empty()) {
            let block = format!("\n{block}");
            let mut parts = block.split("\n- ");
            if let Some(paragraph) = parts.next().filter(|text| !text.is_empty()) {
                self.paragraph();
                self.line(paragraph, is_parameter);
            }
            for item in parts {
                if let Some((tag, text)) = item.split_once("`:").filter(|_| item.starts_with('`')) {
                    self.item(&format!("{tag}`"), text, is_parameter);
                } else {
                    self.0 += ".IP \\(bu 2\n";
                    self.line(item, is_parameter);
                }
            }
        }
    }

    /// A tagged paragraph.
    pub fn item(&mut self, tag: &str, text: &str, is_parameter: &dyn Fn(&str) -> bool) {
        self.0 += ".TP\n";
        self.line(tag, is_parameter);
        self.line(text, is_parameter);
    }

    pub fn finish(self) -> String {
        self.0
    }

    /// Starts a paragraph, unless the last line is a heading (`.SH` or `.SS`), which already starts one.
    fn paragraph(&mut self) {
        if !self.0.lines().next_back().is_some_and(|line| line.starts_with(".S")) {
            self.0 += ".PP\n";
        }
    }

    fn line(&mut self, markdown: &str, is_parameter: &dyn Fn(&str) -> bool) {
        let text = markdown.split_whitespace().collect::<Vec<_>>().join(" ");
        if text.starts_with(['.', '\'']) {
            self.0 += "\\&";
        }
        for (index, span) in text.split('`').enumerate() {
            self.0 += &match index % 2 {
                0 if !span.contains('(') => escape(span),
                0 => span.split(' ').map(word).collect::<Vec<_>>().join(" "),
                _ => format!("\\f{}{}\\fR", if is_parameter(span) { 'I' } else { 'B' }, escape(span)),
            };
        }
        self.0.push('\n');
    }
}

/// Makes the name in a reference such as `poll(2)` bold.
fn word(word: &str) -> String {
    match word.split_once('(') {
        Some((name, rest)) if !name.is_empty() && matches!(rest.as_bytes(), [b'1'..=b'8', b')', ..]) => {
            format!("\\fB{}\\fR({}", escape(name), escape(rest))
        }
        _ => escape(word),
    }
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\e").replace('-', "\\-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_doc_comment_cannot_become_a_roff_request() {
        let mut page = Roff(String::new());
        page.text(".so a\n.so \\b poll(2).\n\n- `E`: if `n` is\n  -1", &|name| name == "n");
        assert_eq!(page.finish(), ".PP\n\\&.so a .so \\eb \\fBpoll\\fR(2).\n.TP\n\\fBE\\fR\nif \\fIn\\fR is \\-1\n");
    }
}
