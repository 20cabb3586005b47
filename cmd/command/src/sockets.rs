//! Lists the listening Unix sockets of this network namespace, which shows whether a daemon runs. Needs no privileges.

/// The flags of a listening socket in the kernel's table.
const LISTENING: &str = "00010000";

/// The names of all listening sockets. An abstract name begins with `@`. A path is listed even if it is not visible in
/// this mount namespace.
pub fn listening_socket_names() -> Vec<String> {
    let table = std::fs::read("/proc/net/unix").unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    table.lines().filter_map(listener_in).map(str::to_owned).collect()
}

/// The name in a row of the table, if its socket listens.
///
/// The server's end of a connection has the listener's name too, but belongs to the *client's* network namespace. Such
/// a row therefore does not show that a daemon runs here.
fn listener_in(row: &str) -> Option<&str> {
    let mut fields = row.splitn(7, ' ');
    if fields.nth(3)? != LISTENING {
        return None;
    }
    // The last field is the inode, padded on the left, and then the name, which may contain spaces.
    let (_inode, name) = fields.last()?.trim_start().split_once(' ')?;
    // The kernel prints NUL as `@`, and the libraries of corosync and openais pad abstract names with NULs.
    Some(name.trim_end_matches('@'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_loses_its_padding_and_keeps_its_spaces() {
        for (end, name) in
            [("  711 @cmap@@@", "@cmap"), ("4711000 /run/cmap", "/run/cmap"), (" 4711 /tmp/cfg 2/s", "/tmp/cfg 2/s")]
        {
            assert_eq!(listener_in(&format!("0000: 00000002 00000000 00010000 0001 01 {end}")), Some(name));
        }
    }

    #[test]
    fn the_headings_and_a_connection_name_no_listener() {
        assert_eq!(listener_in("Num       RefCount Protocol Flags    Type St Inode Path"), None);
        assert_eq!(listener_in("0000: 00000003 00000000 00000000 0001 03  4711 /run/evensong/ipc.sock"), None);
    }
}
