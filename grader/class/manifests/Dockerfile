# The image for kubernetes.yaml and for the command in docs/src/sandbox.md. Build it from the last
# commit, in the course's folder:
#
#   git archive HEAD | docker build -f grader/class/manifests/Dockerfile -t IMAGE -
#
# It contains the solutions, so push it only to a private registry.

# This image keeps Rust and cargo's home below /usr/local, where the sandbox's user can read them.
# Name the semester's version of Rust here; see docs/src/semester.md.
FROM rust:1.100
COPY . /course
WORKDIR /course
# The containers have no network, so fetch the dependencies and build the grader now.
RUN chmod 700 /course /root && cargo fetch --locked && cargo grade class --help
ENV CARGO_NET_OFFLINE=true
