//! An example edge function. It greets the name given in the query and reports the length of the
//! request body.
//!
//!     rustc --target wasm32-wasip1 -O -C strip=symbols -o hello.wasm hello.rs

use std::{env, io};

fn main() -> io::Result<()> {
    let length = io::copy(&mut io::stdin(), &mut io::sink())?;
    let variable = |name| env::var(name).unwrap_or_default();
    let query = variable("QUERY_STRING");
    let name = query.strip_prefix("name=").unwrap_or("world");

    println!("Content-Type: text/plain; charset=utf-8\nCache-Control: max-age=60\n");
    println!("Hello, {name}!");
    println!("{} {} with {length} bytes", variable("REQUEST_METHOD"), variable("PATH_INFO"));
    Ok(())
}
