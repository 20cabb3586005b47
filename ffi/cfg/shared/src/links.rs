//! Reports the status of the local node's links, in the format of each version of libcfg.

use std::ffi::{c_char, c_uint};

use evensong_proto::cfg::{Answer, LinkText, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::{self, required};

use crate::{ask, text};

/// The format of the link names and status strings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusFormat {
    /// Corosync 3: the name is the link number and address. The status is `OK`, or one character per node.
    Links,
    /// Corosync 2 and earlier, which called links rings: the name is the address. The status is a sentence that says
    /// whether the link is faulty.
    Rings,
}

/// Stores a name and a status string for each link of the local node. The client must free both arrays and all strings
/// in them.
pub unsafe fn ring_status(
    handle: u64,
    names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    count: *mut c_uint,
    style: StatusFormat,
) -> Status {
    arguments::status(|| {
        let (names, status, count) = (required(names)?, required(status)?, required(count)?);
        let Answer::Links { mut links } = ask(handle, Request::RingStatus)? else { return Err(Status::Library) };
        if style == StatusFormat::Rings {
            links = rings(&links);
        }
        let name_list = text::list(links.iter().map(|link| link.name.as_str())).ok_or(Status::NoMemory)?;
        let status_list = text::list(links.iter().map(|link| link.status.as_str())).ok_or(Status::NoMemory)?;
        // SAFETY: checked for NULL above, and otherwise writable.
        unsafe {
            names.write(name_list.hand_over());
            status.write(status_list.hand_over());
            count.write(links.len() as c_uint);
        }
        Ok(())
    })
}

/// Converts link status to the format of corosync 2 and earlier, which called links rings.
fn rings(links: &[LinkText]) -> Vec<LinkText> {
    let ring = |link: &LinkText| {
        let (number, address) = link.name.split_once(' ').unwrap_or(("0", &link.name));
        let status = match has_fault(link, links) {
            true => format!("Marking ringid {number} interface {address} FAULTY"),
            false => format!("ring {number} active with no faults"),
        };
        LinkText { name: address.to_owned(), status }
    };
    links.iter().map(ring).collect()
}

/// A link is faulty if some node is connected on another link but not on this one. A node that is connected on no link
/// is down, which is not a fault of the link.
fn has_fault(link: &LinkText, links: &[LinkText]) -> bool {
    // The status has one digit per peer, in which the bit with value 2 means "connected". The local node has an `n`.
    // A `?` means that the state is unknown, and counts as connected here.
    let disconnected =
        |link: &LinkText, node: usize| matches!(link.status.as_bytes().get(node), Some(b'0' | b'1' | b'4' | b'5'));
    (0..link.status.len()).any(|node| disconnected(link, node) && links.iter().any(|other| !disconnected(other, node)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(links: &[(&str, &str)]) -> Vec<(String, String)> {
        let links: Vec<LinkText> =
            links.iter().map(|(name, status)| LinkText { name: (*name).into(), status: (*status).into() }).collect();
        rings(&links).into_iter().map(|link| (link.name, link.status)).collect()
    }

    #[test]
    fn a_link_is_faulty_if_a_node_is_connected_only_on_another() {
        let works = |number: u32| format!("ring {number} active with no faults");
        assert_eq!(converted(&[("0 10.0.0.1", "OK")]), [("10.0.0.1".to_owned(), works(0))]);
        // A status has one character per node: `n` for the local node, 3 for connected and 1 for disconnected. So node
        // 3 is down, and node 2 is disconnected only on link 1.
        let two = converted(&[("0 10.0.0.1", "n31"), ("1 fd00::1", "n11")]);
        assert_eq!(two[0], ("10.0.0.1".to_owned(), works(0)));
        assert_eq!(two[1], ("fd00::1".to_owned(), "Marking ringid 1 interface fd00::1 FAULTY".to_owned()));
    }
}
