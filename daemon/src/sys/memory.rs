//! How much memory the daemon may count on: that of the machine, or less under a cgroup or address space limit.

use std::fs::read_to_string;
use std::path::Path;
use std::sync::LazyLock;

use nix::sys::resource::{getrlimit, Resource, RLIM_INFINITY};

/// The usable memory in bytes; `None` if it cannot be determined.
pub fn usable() -> Option<u64> {
    let machine = read_to_string("/proc/meminfo").ok().and_then(|text| kibibytes(&text, "MemTotal:"));
    let groups = read_to_string("/proc/self/cgroup").unwrap_or_default();
    let groups = groups.lines().filter_map(|line| least_limit(line, Path::new("/sys/fs/cgroup")));
    machine.into_iter().chain(groups).chain(address_space()).min()
}

/// The limit `RLIMIT_AS`, minus the address space that was mapped at startup, minus the space that is now mapped
/// without access. `None` if there is no such limit.
fn address_space() -> Option<u64> {
    static AT_START: LazyLock<Option<u64>> =
        LazyLock::new(|| kibibytes(&read_to_string("/proc/self/status").ok()?, "VmSize:"));
    let mapped = AT_START.unwrap_or(0) + reserved(&read_to_string("/proc/self/maps").unwrap_or_default());
    let (limit, _) = getrlimit(Resource::RLIMIT_AS).ok().filter(|(limit, _)| *limit != RLIM_INFINITY)?;
    #[allow(clippy::useless_conversion, reason = "rlim_t has 32 bits on some targets")]
    Some(u64::from(limit).saturating_sub(mapped))
}

/// The address space in `/proc/self/maps` that is mapped without access, such as the malloc arenas of other threads.
fn reserved(maps: &str) -> u64 {
    let size = |line: &str| {
        let (from, to) = line.split_once(" ---p ")?.0.split_once('-')?;
        u64::from_str_radix(to, 16).ok()?.checked_sub(u64::from_str_radix(from, 16).ok()?)
    };
    maps.lines().filter_map(size).sum()
}

/// Under an address space limit, keeps glibc from reserving 64 MiB for each thread.
pub fn limit_arenas() {
    if getrlimit(Resource::RLIMIT_AS).is_ok_and(|(limit, _)| limit != RLIM_INFINITY) {
        // SAFETY: it takes no pointers.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) };
    }
}

/// Reads the value of a line such as `MemTotal: 2048 kB`, and converts it to bytes.
fn kibibytes(text: &str, key: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(key))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// The lowest memory limit of a cgroup and its ancestors; `line` is from `/proc/self/cgroup`. cgroup v1 has a hierarchy
/// for each controller, and v2 a single one.
fn least_limit(line: &str, tree: &Path) -> Option<u64> {
    let mut fields = line.splitn(3, ':').skip(1);
    let (tree, file) = match fields.next()? {
        "" => (tree.to_path_buf(), "memory.max"),
        "memory" => (tree.join("memory"), "memory.limit_in_bytes"),
        _ => return None,
    };
    let group = tree.join(fields.next()?.trim_start_matches('/'));
    let ancestors = group.ancestors().take_while(|group| group.starts_with(&tree));
    // "max" means no limit, and is skipped because it does not parse.
    ancestors.filter_map(|group| read_to_string(group.join(file)).ok()?.trim().parse().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn total_memory_is_read() {
        assert_eq!(kibibytes("MemFree: 1 kB\nMemTotal:        2048 kB\n", "MemTotal:"), Some(2 << 20));
        assert!(usable().is_some_and(|bytes| bytes > 1 << 20));
    }

    #[test]
    fn mappings_without_access_count_as_reserved() {
        assert_eq!(reserved("1000-3000 rw-p 0 00:00 0\n3000-8000 ---p 0 00:00 0\n"), 0x5000);
    }

    #[test]
    fn the_lowest_limit_of_all_ancestors_applies() {
        let tree = std::env::temp_dir().join(format!("evensong-groups-{}", std::process::id()));
        std::fs::create_dir_all(tree.join("a/b")).expect("a directory");
        let limits = [("memory.max", "max"), ("a/memory.max", "5000000\n"), ("a/b/memory.max", "9000000\n")];
        limits.iter().for_each(|(file, text)| std::fs::write(tree.join(file), text).expect("a file"));
        let found = ["0::/a/b", "0::/", "0::/a", "3:cpu:/a/b", "9:memory:/a"].map(|line| least_limit(line, &tree));
        std::fs::remove_dir_all(&tree).expect("the directory is removed");
        assert_eq!(found, [Some(5_000_000), None, Some(5_000_000), None, None]);
    }
}
