//! Opens a puzzle from a web server whose module is slow, and then lost.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use crate::page::Page;
use crate::puzzles::read;

/// Serves live.html. Returns its address, and the unanswered connections that ask for `games.js`.
fn serve() -> (String, Receiver<TcpStream>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}/live.html", listener.local_addr().unwrap());
    let (sender, waiting) = channel();
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let sender = sender.clone();
            // A browser may open a connection long before it uses it.
            thread::spawn(move || {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: String = lines.take_while(|line| !line.is_empty()).collect();
                if head.starts_with("GET /games.js") {
                    sender.send(stream).ok();
                } else if head.starts_with("GET /live.html") {
                    answer(stream, "text/html", &read("docs/book/live.html"), 0);
                }
            });
        }
    });
    (address, waiting)
}

/// Sends a file, which ends this number of bytes before its announced length.
fn answer(mut stream: TcpStream, media_type: &str, text: &str, lost: usize) {
    let length = text.len() + lost;
    let head =
        format!("content-type: {media_type}\r\ncontent-length: {length}\r\nconnection: close");
    write!(stream, "HTTP/1.1 200 OK\r\n{head}\r\n\r\n{text}").unwrap();
}

#[test]
#[ignore = "needs the built book"]
fn a_puzzle_shows_its_goal_while_it_loads_and_survives_a_lost_connection() {
    let ((address, waiting), mut page) = (serve(), Page::of_book());
    // The page's event `load` would wait for the module.
    page.0.open(&format!("{address}#tour"));
    page.0.eval("location.hash = 'puzzle=two-votes'");
    let first = waiting.recv().unwrap();
    page.0.until("getComputedStyle(document.querySelector('.loading')).opacity === '1'");
    let shown = page.0.eval("document.body.innerText");
    for part in ["Make a node vote twice in one term.", "Loading the code that runs this game"] {
        assert!(shown.as_str().unwrap().contains(part), "{shown}");
    }

    answer(first, "text/javascript", "", 1);
    page.says("(games.js) did not arrive. Check your connection.");
    assert_eq!(page.text(".loading"), "");

    page.0.eval("document.querySelector('.restart').click()");
    answer(waiting.recv().unwrap(), "text/javascript", &read("docs/book/games.js"), 0);
    page.wait();
    page.make("timeout n1");
    page.says("n1's timer runs out");
}
