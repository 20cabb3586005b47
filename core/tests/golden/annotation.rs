//! Reads the frames captured from corosync (`tests/frames/*.hex`) and their annotations (`*.txt`), which list the
//! offset, size and value of each field.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The value of a field, from an annotation or from a decoder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Number(u64),
    Ring(u32, u64),
    /// A string, truncated to 24 bytes.
    Text(String),
    List(Vec<u64>),
}

/// One field of a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub offset: usize,
    pub size: usize,
    pub field: String,
    pub value: Value,
}

/// A frame and its annotation.
#[derive(Debug, Default)]
pub struct Golden {
    pub name: String,
    pub bytes: Vec<u8>,
    /// The fields of the frame and of the complete messages in it. Fields with undefined contents, and those of
    /// services that these tests do not decode, are left out.
    pub fields: Vec<Line>,
    /// The fields of the reassembled message that ends in this frame and began in an earlier one.
    pub joined: Vec<Line>,
    /// Which bytes of the frame are compared.
    pub covered: Vec<bool>,
    /// Which bytes of the reassembled message are compared.
    pub joined_covered: Vec<bool>,
}

/// Whether corosync leaves the contents of a field undefined.
fn is_undefined(field: &str) -> bool {
    ["(padding)", "source.conn"].contains(&field) || field.ends_with("header.target_nodeid")
}

/// All captured frames by name.
pub fn all() -> BTreeMap<String, Golden> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/frames");
    let mut out = BTreeMap::new();
    for entry in fs::read_dir(&directory).expect("tests/frames exists") {
        let path = entry.expect("readable").path();
        if path.extension().is_none_or(|extension| extension != "hex") {
            continue;
        }
        let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
        let hex = fs::read_to_string(&path).expect("readable");
        let text = fs::read_to_string(path.with_extension("txt")).expect("an annotation beside each frame");
        out.insert(name.clone(), Golden::parse(name, &hex, &text));
    }
    out
}

impl Golden {
    fn parse(name: String, hex: &str, text: &str) -> Golden {
        let digits = hex.lines().filter(|line| !line.starts_with('#')).flat_map(str::split_whitespace);
        let bytes: Vec<u8> = digits.map(|byte| u8::from_str_radix(byte, 16).expect("hex")).collect();
        let mut golden = Golden { name, covered: vec![false; bytes.len()], bytes, ..Golden::default() };
        let mut place = Position::default();
        // The first two lines are the title and the column headings.
        for line in text.lines().skip(2) {
            golden.line(line, &mut place);
        }
        // If a message continues in the next frame, its last annotated field can extend beyond the end of this one.
        golden.covered.truncate(golden.bytes.len());
        golden
    }

    fn line(&mut self, line: &str, place: &mut Position) {
        let mut words = line.trim_start().splitn(2, ' ');
        let Some(offset) = words.next().and_then(|word| word.parse::<usize>().ok()) else {
            place.joined |= line.contains("-- reassembled");
            place.skip &= !place.joined;
            return;
        };
        let mut words = words.next().expect("a width").trim_start().splitn(2, ' ');
        let size: usize = words.next().and_then(|word| word.parse().ok()).expect("a width");
        let rest = words.next().expect("a field").trim();
        if rest.starts_with("--") {
            *place = Position { skip: !rest.ends_with("complete message"), ..Position::default() };
            return;
        }
        let (field, value) = rest.split_once(" =").expect("a field and its value");
        // The annotations put `asm` before the fields of a reassembled message.
        let field = field.trim_start_matches("asm ").trim();
        let covered = if place.joined { &mut self.joined_covered } else { &mut self.covered };
        if covered.len() < offset + size {
            covered.resize(offset + size, false);
        }
        // corosync leaves uninitialized memory after the end of a string, so only the first `counts` bytes of the field
        // are compared.
        let text = |end: &str| value.trim_start().strip_prefix('\'').and_then(|text| text.find(end));
        let counts = match field {
            "reason.value" => text("\\x00").map_or(size, |end| end + 1),
            "qdevice_name" | "oldname" | "newname" => text("'").map_or(size, |end| end + 1),
            _ => size,
        };
        covered[offset..offset + counts].fill(!is_undefined(field));
        if place.skip || is_undefined(field) || place.unknown && field != "header.size" {
            return;
        }
        let value = Value::parse(field, value.trim());
        if field == "header.id" {
            let Value::Number(id) = value else { panic!("header.id is not a number") };
            // The decoded services are cmap (0), cfg (1), cpg (2) and votequorum (5).
            place.unknown = ![0, 1, 2, 5].contains(&(id >> 16));
        }
        let line = Line { offset, size, field: field.to_owned(), value };
        if place.joined { &mut self.joined } else { &mut self.fields }.push(line);
    }
}

/// The parser's position in an annotation.
#[derive(Default)]
struct Position {
    /// Whether the parser is in a message that is reassembled from several frames.
    joined: bool,
    /// Whether it is in a fragment of a message, whose fields are not collected.
    skip: bool,
    /// Whether it is in a message of a service that these tests do not decode.
    unknown: bool,
}

impl Value {
    fn parse(field: &str, text: &str) -> Value {
        if let Some(quoted) = text.strip_prefix('\'') {
            let end = quoted.find('\'').expect("a closing quote");
            return Value::Text(quoted[..end].to_owned());
        }
        if let Some(list) = text.strip_prefix('[') {
            let list = &list[..list.find(']').expect("a closing bracket")];
            let numbers = list.split(',').map(str::trim).filter(|number| !number.is_empty());
            return Value::List(numbers.map(|number| number.parse().expect("a number")).collect());
        }
        if field.starts_with("item[") && field.ends_with("].value") {
            let bytes = text.split_whitespace().take(8).enumerate();
            let byte = |byte| u64::from_str_radix(byte, 16).expect("bytes in hex");
            let number = bytes.map(|(place, digits)| byte(digits) << (8 * place)).sum();
            return Value::Number(number);
        }
        let word = text.split_whitespace().next().expect("a value");
        if let Some((rep, seq)) = word.split_once(':') {
            return Value::Ring(rep.parse().expect("a node"), seq.parse().expect("a number"));
        }
        Value::Number(match word.strip_prefix("0x") {
            Some(hex) => u64::from_str_radix(hex, 16).expect("a number"),
            None => word.parse().expect("a number"),
        })
    }
}
