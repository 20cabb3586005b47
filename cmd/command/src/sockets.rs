//! Lists the Unix sockets of this network namespace, which shows whether a daemon runs. Needs no privileges.

/// The names of all bound sockets. An abstract name begins with `@`. A path is listed even if it is not visible in this
/// mount namespace.
pub fn bound_socket_names() -> Vec<String> {
    let table = std::fs::read("/proc/net/unix").unwrap_or_default();
    names_in(&String::from_utf8_lossy(&table))
}

fn names_in(table: &str) -> Vec<String> {
    let mut names = Vec::new();
    // The first line has the headings.
    for line in table.lines().skip(1) {
        if let Some(name) = line.split_whitespace().nth(7) {
            // The kernel prints NUL as `@`, and the libraries of corosync and openais pad abstract names with NULs.
            names.push(name.trim_end_matches('@').to_owned());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lose_their_padding_and_unbound_sockets_are_left_out() {
        let mut table = "Num RefCount Protocol Flags Type St Inode Path\n".to_owned();
        for name in ["@cmap@@@", "", "/run/cmap"] {
            table += &format!("0000: 00000002 00000000 00010000 0001 01 4711 {name}\n");
        }
        assert_eq!(names_in(&table), ["@cmap", "/run/cmap"]);
    }
}
