(* corosync.conf(5) as a tree: a section is a node with children, a setting is a node with a value. *)
module Corosync =
  autoload xfm

let name = Util.indent . key /[A-Za-z_][A-Za-z0-9_.-]*/
let setting = [ name . del /[ \t]*:[ \t]*/ ": " . store Rx.space_in . Util.eol ]
let line = setting | Util.comment | Util.empty
let block (entry:lens) =
  [ name . del /[ \t]*\{/ " {" . Util.eol . entry* . Util.indent . Util.del_str "}" . Util.eol ]

(* Sections nest three deep at most, as in quorum.device.net. *)
let lns = (line | block (line | block (line | block line)))*

let xfm = transform lns (incl "/etc/corosync/corosync.conf")
