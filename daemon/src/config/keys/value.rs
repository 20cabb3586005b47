//! The parsers for the types of values.

use std::net::IpAddr;

/// Parses an integer as corosync does: decimal, with an optional sign.
pub fn parse_int(value: &str) -> Option<i64> {
    value.parse().ok()
}

/// A size in bytes, with an optional `k`, `M` or `G`.
pub fn parse_size(value: &str) -> Option<u64> {
    let (digits, shift) = match value.as_bytes().last()? {
        b'k' | b'K' => (&value[..value.len() - 1], 10),
        b'M' => (&value[..value.len() - 1], 20),
        b'G' => (&value[..value.len() - 1], 30),
        _ => (value, 0),
    };
    digits.parse::<u64>().ok()?.checked_mul(1 << shift)
}

/// A DSCP: its name (RFC 2474, 2597, 3246), or a number in C notation.
pub fn parse_dscp(value: &str) -> Option<u8> {
    let dscp = match value.as_bytes() {
        b"ef" => 46,
        [b'c', b's', class @ b'0'..=b'7'] => (class - b'0') * 8,
        [b'a', b'f', class @ b'1'..=b'4', drop @ b'1'..=b'3'] => (class - b'0') * 8 + (drop - b'0') * 2,
        [b'0', b'x' | b'X', ..] => u8::from_str_radix(&value[2..], 16).ok()?,
        [b'0', ..] => u8::from_str_radix(value, 8).ok()?,
        _ => value.parse().ok()?,
    };
    (dscp < 64).then_some(dscp)
}

/// Parses the octal mode of a socket. It may have only read and write bits, and the owner must have both.
pub fn parse_mode(value: &str) -> Option<u32> {
    let mode = u32::from_str_radix(value, 8).ok()?;
    (mode & !0o666 == 0 && mode & 0o600 == 0o600).then_some(mode)
}

/// Parses `system.priority` into a nice value: `max` (the highest priority, so the lowest value), `min` or a number.
pub fn parse_priority(value: &str) -> Option<i32> {
    match value {
        "max" => Some(i32::MIN),
        "min" => Some(i32::MAX),
        number => number.parse().ok(),
    }
}

/// Returns true if `value` is syntactically valid as either an IP address or a host name. No name is resolved.
pub fn is_address(value: &str) -> bool {
    let name = |c: u8| c.is_ascii_alphanumeric() || b"-._".contains(&c);
    value.parse::<IpAddr>().is_ok()
        || value.split_once('%').is_some_and(|(address, _)| address.parse::<IpAddr>().is_ok())
        || (!value.is_empty()
            && value.len() <= 255
            && value.bytes().all(name)
            && value.bytes().any(|c| c.is_ascii_alphabetic())
            && !value.starts_with('-'))
}
