//! A static library that has nothing to do with evensong. It allocates and unwinds before the program's `main`.

#[used]
#[link_section = ".init_array"]
static CONSTRUCTOR: extern "C" fn() = other_start;

#[no_mangle]
pub extern "C" fn other_start() {
    let result = std::panic::catch_unwind(|| std::panic::resume_unwind(Box::new(1)));
    println!("caught: {}", result.is_err());
}
