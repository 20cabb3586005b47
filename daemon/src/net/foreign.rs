//! Recognizes datagrams of incompatible protocols, so that the log can name the protocol. Without that hint, a node
//! that uses such a protocol would simply appear to be down.

/// The first bytes of a corosync 3 Totem frame: the magic number in either byte order, and the version.
const TOTEM_PREFIXES: [[u8; 3]; 2] = [[0x70, 0xc0, 3], [0xc0, 0x70, 3]];
/// The version in the first byte of a knet packet.
const KNET: u8 = 1;
/// The types that the second byte of a knet packet can name.
const KNET_TYPES: [u8; 6] = [0x00, 0x01, 0x81, 0x82, 0x83, 0x84];
/// The endian detector in frames of corosync 1 and 2, in either byte order.
const ENDIAN: [[u8; 2]; 2] = [[0x22, 0xff], [0xff, 0x22]];
/// The possible offsets of the endian detector: a frame may have a four-byte prefix.
const ENDIAN_AT: [usize; 2] = [2, 6];
const UNKNOWN: &str = "something unknown, or encrypted";

/// Names the protocol of a datagram; `None` for a corosync 3 Totem frame, and for a datagram too short to tell.
pub fn foreign(frame: &[u8]) -> Option<&'static str> {
    let first = frame.get(..3)?;
    if TOTEM_PREFIXES.iter().any(|prefix| first == prefix) {
        return None;
    }
    let is_old = |at: &usize| frame.get(*at..at + 2).is_some_and(|bytes| ENDIAN.iter().any(|endian| bytes == endian));
    Some(if TOTEM_PREFIXES.iter().any(|prefix| first[..2] == prefix[..2]) {
        "another version of corosync 3's protocol"
    } else if first[0] == KNET && KNET_TYPES.contains(&first[1]) {
        "knet"
    } else if ENDIAN_AT.iter().any(is_old) {
        "the protocol of corosync 1 and 2"
    } else {
        UNKNOWN
    })
}

/// Names the protocol of a datagram that knet rejected. Returns `None` if the protocol is unknown or is knet itself, or
/// if the datagram is too short to tell. A bare Totem frame comes from the udp or udpu transport.
pub fn foreign_to_knet(datagram: &[u8]) -> Option<&'static str> {
    match foreign(datagram) {
        None if datagram.len() >= TOTEM_PREFIXES[0].len() => Some("udp or udpu"),
        None | Some("knet" | UNKNOWN) => None,
        known => known,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocols_are_recognized() {
        for (frame, name) in [
            (&[0x70, 0xc0, 3, 0, 0][..], None),
            (&[0xc0, 0x70, 3], None),
            (&[0x70, 0xc0, 4], Some("another version of corosync 3's protocol")),
            (&[1, 0x81, 0, 2, 0, 0], Some("knet")),
            (&[3, 0, 0x22, 0xff, 1, 0], Some("the protocol of corosync 1 and 2")),
            (&[0, 0, 0, 0, 3, 0, 0x22, 0xff], Some("the protocol of corosync 1 and 2")),
            (&[9; 40], Some("something unknown, or encrypted")),
            (&[], None),
        ] {
            assert_eq!(foreign(frame), name, "{frame:?}");
        }
    }
}
