//! The group names that callbacks receive. Each is stored at an address that stays valid as long as the handle.
//!
//! A message event carries no group name, because a handle is in one group at a time: the message belongs to the group
//! of the preceding configuration change. The name is stored at that change, so passing it to a callback needs no copy,
//! and a client that keeps the pointer after the callback still reads valid memory.

use std::collections::BTreeMap;
use std::ffi::c_char;
use std::sync::atomic::{AtomicPtr, Ordering};

use evensong_proto::ids::GroupName;
use parking_lot::Mutex;

use crate::types::{cpg_name, CPG_MAX_NAME_LENGTH};

static NONE: cpg_name = cpg_name { length: 0, value: [0; CPG_MAX_NAME_LENGTH] };

/// The names of all groups that a handle has had events for, and a pointer to the current one.
pub struct Names {
    seen: Mutex<BTreeMap<GroupName, Box<cpg_name>>>,
    current: AtomicPtr<cpg_name>,
}

impl Names {
    /// Starts with an empty name as the current one.
    pub fn new() -> Names {
        Names { seen: Mutex::new(BTreeMap::new()), current: AtomicPtr::new((&raw const NONE).cast_mut()) }
    }

    /// Makes `group` the current group.
    pub fn enter(&self, group: &GroupName) {
        let mut seen = self.seen.lock();
        let name: *const cpg_name = &raw const **seen.entry(*group).or_insert_with(|| Box::new(c_name(group)));
        self.current.store(name.cast_mut(), Ordering::Relaxed);
    }

    /// The name of the current group.
    #[inline]
    pub fn current(&self) -> *const cpg_name {
        self.current.load(Ordering::Relaxed)
    }
}

/// Converts a group name to its C form.
pub fn c_name(group: &GroupName) -> cpg_name {
    let mut name = NONE;
    name.length = group.bytes().len() as u32;
    for (to, from) in name.value.iter_mut().zip(group.bytes()) {
        *to = *from as c_char;
    }
    name
}

/// Converts a C group name. Returns `None` if its length exceeds the limit.
pub fn group_name(name: &cpg_name) -> Option<GroupName> {
    // Copy to the stack, not the heap, because `cpg_leave` may run in a signal handler.
    let bytes = name.value.map(|byte| byte as u8);
    GroupName::new(bytes.get(..name.length as usize)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_keeps_its_address() {
        let names = Names::new();
        let group = |text: &str| GroupName::new(text.as_bytes()).expect("short");
        names.enter(&group("one"));
        let one = names.current();
        names.enter(&group("two"));
        assert_ne!(names.current(), one);
        names.enter(&group("one"));
        assert_eq!(names.current(), one);
    }

    #[test]
    fn names_may_contain_any_bytes_up_to_the_limit() {
        let bytes: Vec<u8> = (0..128).map(|byte| byte * 2).collect();
        let group = GroupName::new(&bytes).expect("128 fit");
        assert_eq!(group_name(&c_name(&group)), Some(group));
        let mut name = c_name(&group);
        name.length = 129;
        assert_eq!(group_name(&name), None);
    }
}
