//! Expands a blackbox message: a printf format, a NUL, and the arguments.
//!
//! libqb packs the arguments without padding, in host byte order: numbers in the size of their C type, `%c` and `%%` as
//! one byte, strings with their NUL. If a conversion is unknown or lacks its argument, the rest of the format is shown
//! literally.

use std::ffi::c_long;

/// Limits widths and numeric precisions, and so the memory that a damaged file can claim.
const WIDTH_MAX: usize = 80;

/// The text of a message.
pub fn expand(message: &[u8]) -> String {
    let mut arguments = Arguments(message);
    let format = String::from_utf8_lossy(arguments.string().unwrap_or_default());
    let (mut text, mut rest) = (String::new(), &*format);
    while let Some((literal, mut tail)) = rest.split_once('%') {
        let conversion = Conversion::parse(&mut tail, &mut arguments);
        let Some(value) = conversion.and_then(|conversion| conversion.format(&mut arguments)) else { break };
        text.extend([literal, &value]);
        rest = tail;
    }
    text + rest
}

/// The arguments that are not consumed yet.
struct Arguments<'a>(&'a [u8]);

impl<'a> Arguments<'a> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn string(&mut self) -> Option<&'a [u8]> {
        let string = self.0.split_inclusive(|byte| *byte == 0).next()?;
        self.0 = &self.0[string.len()..];
        Some(string.strip_suffix(b"\0").unwrap_or(string))
    }

    fn signed(&mut self, size: usize) -> Option<i64> {
        Some(if size == 8 { i64::from_ne_bytes(self.take()?) } else { i32::from_ne_bytes(self.take()?).into() })
    }

    fn unsigned(&mut self, size: usize) -> Option<u64> {
        Some(self.signed(size)? as u64 & (u64::MAX >> (64 - 8 * size)))
    }
}

/// One conversion specification.
struct Conversion<'a> {
    flags: &'a str,
    /// Negative for left alignment.
    width: i64,
    precision: Option<usize>,
    /// Bytes of an integer argument.
    size: usize,
    kind: char,
}

impl<'a> Conversion<'a> {
    fn parse(format: &mut &'a str, arguments: &mut Arguments<'_>) -> Option<Conversion<'a>> {
        let mut number = |format: &mut &str| match span(format, "*0123456789") {
            "*" => arguments.signed(4),
            "" => Some(0),
            digits => digits.parse().ok(),
        };
        let flags = span(format, "#0- +'I");
        let width = number(format)?;
        let precision = if span(format, ".").is_empty() { None } else { usize::try_from(number(format)?).ok() };
        let size = match span(format, "lztj") {
            "" => 4,
            "ll" | "j" => 8,
            _ => size_of::<c_long>(),
        };
        let kind = format.chars().next()?;
        *format = &format[kind.len_utf8()..];
        Some(Conversion { flags, width, precision, size, kind })
    }

    fn format(&self, arguments: &mut Arguments<'_>) -> Option<String> {
        let digits = |default| self.precision.unwrap_or(default).min(WIDTH_MAX);
        let (prefix, body) = match self.kind {
            'd' | 'i' => {
                let value = arguments.signed(self.size)?;
                (self.sign(value < 0), format!("{:01$}", value.unsigned_abs(), digits(1)))
            }
            'u' | 'o' | 'x' | 'X' => {
                let (value, digits) = (arguments.unsigned(self.size)?, digits(1));
                let (radix, body) = match self.kind {
                    'o' => ("0", format!("{value:0digits$o}")),
                    'x' => ("0x", format!("{value:0digits$x}")),
                    'X' => ("0X", format!("{value:0digits$X}")),
                    _ => ("", format!("{value:0digits$}")),
                };
                (if self.flags.contains('#') && value != 0 { radix } else { "" }, body)
            }
            'f' | 'F' => {
                let value = f64::from_ne_bytes(arguments.take()?);
                (self.sign(value < 0.0), format!("{:.1$}", value.abs(), digits(6)))
            }
            // These notations are not reproduced. The value is printed in Rust's shortest form that loses no precision.
            'e' | 'E' | 'g' | 'G' | 'a' | 'A' => ("", format!("{:?}", f64::from_ne_bytes(arguments.take()?))),
            'p' => match arguments.unsigned(size_of::<usize>())? {
                0 => ("", "(nil)".to_owned()),
                address => ("0x", format!("{address:x}")),
            },
            's' => {
                let string = arguments.string()?;
                let string = self.precision.and_then(|len| string.get(..len)).unwrap_or(string);
                ("", String::from_utf8_lossy(string).into_owned())
            }
            'c' | '%' => ("", String::from_utf8_lossy(&arguments.take::<1>()?).into_owned()),
            _ => return None,
        };
        let fill = (self.width.unsigned_abs() as usize).min(WIDTH_MAX).saturating_sub(prefix.len() + body.len());
        Some(if self.width < 0 || self.flags.contains('-') {
            [prefix, &body, &" ".repeat(fill)].concat()
        } else if self.flags.contains('0') {
            [prefix, &"0".repeat(fill), &body].concat()
        } else {
            [&" ".repeat(fill), prefix, &body].concat()
        })
    }

    fn sign(&self, is_negative: bool) -> &'static str {
        if is_negative {
            return "-";
        }
        ["+", " "].into_iter().find(|flag| self.flags.contains(flag)).unwrap_or_default()
    }
}

/// Takes the leading characters that are in `set`.
fn span<'a>(text: &mut &'a str, set: &str) -> &'a str {
    let (head, tail) = text.split_at(text.find(|c| !set.contains(c)).unwrap_or(text.len()));
    *text = tail;
    head
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(format: &str, arguments: &[&[u8]]) -> String {
        expand(&[format.as_bytes(), b"\0", &arguments.concat()].concat())
    }

    #[test]
    fn conversions_follow_printf() {
        let int = i32::to_ne_bytes;
        assert_eq!(
            text("(%x.%llx) %u", &[&int(10), &(1u64 << 40).to_ne_bytes(), &int(-1)]),
            "(a.10000000000) 4294967295"
        );
        assert_eq!(
            text("%05d|%-3i|%+d|%#06x|%.3o", &[&int(-7), &int(1), &int(2), &int(255), &int(8)]),
            "-0007|1  |+2|0x00ff|010"
        );
        assert_eq!(text("%*s|%.*s|%c|%s", &[&int(3), b"a\0", &int(2), b"xyz\0", b"q", b"%d\0"]), "  a|xy|q|%d");
        assert_eq!(text("%p %0.4f%%", &[&0usize.to_ne_bytes(), &1.5f64.to_ne_bytes(), b"%"]), "(nil) 1.5000%");
    }

    #[test]
    fn a_truncated_or_unknown_conversion_stays_visible() {
        assert_eq!(text("%s and %d", &[b"cut"]), "cut and %d");
        assert_eq!(text("a %n %", &[b"12345678"]), "a %n %");
    }

    proptest! {
        #[test]
        fn output_is_bounded(format in "(%[-0#]?[*9]{0,9}\\.?[*9]{0,9}l?[dxsfcpä]?){0,8}", bytes in any::<[u8; 32]>()) {
            prop_assert!(text(&format, &[&bytes]).len() < 4096);
        }
    }
}
