//! This node's links, in the words of each generation.

use std::ffi::{c_char, c_uint};

use evensong_proto::cfg::{Answer, LinkText, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::{self, needed};

use crate::{ask, text};

/// How links are told of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Words {
    /// Number and address; `OK`, or a digit for each node.
    Links,
    /// The address; a sentence that says whether the link has a fault.
    Rings,
}

/// This node's links: for each a name and a status. Both lists and all texts in them are for the
/// program to free.
pub unsafe fn ring_status(
    handle: u64,
    names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    count: *mut c_uint,
    words: Words,
) -> Status {
    arguments::status(|| {
        let (names, status, count) = (needed(names)?, needed(status)?, needed(count)?);
        let Answer::Links { mut links } = ask(handle, Request::RingStatus)? else { return Err(Status::Library) };
        if words == Words::Rings {
            links = rings(&links);
        }
        let made_names = text::list(links.iter().map(|link| link.name.as_str())).ok_or(Status::NoMemory)?;
        let made_status = text::list(links.iter().map(|link| link.status.as_str())).ok_or(Status::NoMemory)?;
        // SAFETY: not NULL, so writable.
        unsafe {
            names.write(made_names.hand_over());
            status.write(made_status.hand_over());
            count.write(links.len() as c_uint);
        }
        Ok(())
    })
}

/// Links in the words of the time when they were rings.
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

/// Whether a node answers on another link but not on this one. One that answers nowhere is gone, which
/// is no fault of a link.
fn has_fault(link: &LinkText, links: &[LinkText]) -> bool {
    // A digit without the bit for "connected".
    let silent =
        |link: &LinkText, node: usize| matches!(link.status.as_bytes().get(node), Some(b'0' | b'1' | b'4' | b'5'));
    (0..link.status.len()).any(|node| silent(link, node) && links.iter().any(|other| !silent(other, node)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(links: &[(&str, &str)]) -> Vec<(String, String)> {
        let links: Vec<LinkText> =
            links.iter().map(|(name, status)| LinkText { name: (*name).into(), status: (*status).into() }).collect();
        rings(&links).into_iter().map(|link| (link.name, link.status)).collect()
    }

    #[test]
    fn a_link_has_a_fault_when_another_one_does_better() {
        let works = |number: u32| format!("ring {number} active with no faults");
        assert_eq!(told(&[("0 10.0.0.1", "OK")]), [("10.0.0.1".to_owned(), works(0))]);
        // Node 3 is gone; node 2 is lost on link 1 alone.
        let two = told(&[("0 10.0.0.1", "n31"), ("1 fd00::1", "n11")]);
        assert_eq!(two[0], ("10.0.0.1".to_owned(), works(0)));
        assert_eq!(two[1], ("fd00::1".to_owned(), "Marking ringid 1 interface fd00::1 FAULTY".to_owned()));
    }
}
