import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import org.tikv.common.BytePairWrapper;
import org.tikv.common.ByteWrapper;
import org.tikv.common.PDClient;
import org.tikv.common.TiConfiguration;
import org.tikv.common.TiSession;
import org.tikv.common.exception.TiClientInternalException;
import org.tikv.common.replica.Region;
import org.tikv.common.replica.ReplicaSelector;
import org.tikv.common.replica.Store;
import org.tikv.common.util.BackOffer;
import org.tikv.common.util.ConcreteBackOffer;
import org.tikv.kvproto.Kvrpcpb.KvPair;
import org.tikv.raw.RawKVClient;
import org.tikv.shade.com.google.protobuf.ByteString;
import org.tikv.txn.KVClient;
import org.tikv.txn.TwoPhaseCommitter;

/**
 * Works on a cluster with the official Java client, and checks every value that the cluster
 * acknowledged.
 *
 * <p>Usage: Clients [--seconds N | --calls | --follower-calls] PD_ADDRESS
 *
 * <p>One thread writes raw keys and one writes transactions. Each thread is the only writer of its
 * keys, so it always knows what a read must return. With --calls, the program makes the calls that
 * its input names instead. With --follower-calls, the client sends them to a follower first.
 */
public final class Clients {
  /** The time between two rounds of a thread, in milliseconds. */
  private static final long PAUSE = 10;

  /** How long the client repeats a failed call, in milliseconds. Its own limits are shorter. */
  private static final int PATIENCE = 30_000;

  /**
   * The age of the service safe point, in milliseconds. It must be newer than the safe points of
   * the other programs, or it would come too late.
   */
  private static final long SAFE_POINT_AGE = 10_000;

  /** The copies that the client asks first. */
  private static ReplicaSelector replicas = ReplicaSelector.LEADER;

  public static void main(String[] args) throws IOException {
    int seconds = 110;
    if (args.length == 3 && args[0].equals("--seconds")) {
      seconds = Integer.parseInt(args[1]);
    } else if (args.length == 2 && List.of("--calls", "--follower-calls").contains(args[0])) {
      replicas = args[0].equals("--calls") ? ReplicaSelector.LEADER : Clients::followers;
      new Calls(args[1]).answer();
      System.exit(0);
    } else if (args.length != 1) {
      System.err.println("Usage: Clients [--seconds N | --calls | --follower-calls] PD_ADDRESS");
      System.exit(2);
    }
    String pd = args[args.length - 1];
    long began = System.nanoTime();
    long until = began + seconds * 1_000_000_000L;
    ExecutorService threads = Executors.newFixedThreadPool(2);
    ExecutorCompletionService<String> tasks = new ExecutorCompletionService<>(threads);
    tasks.submit(() -> new Raw(pd, until).run());
    tasks.submit(() -> new Transactions(pd, until).run());
    try {
      String results = tasks.take().get() + ", " + tasks.take().get();
      System.out.printf("ok: tikv-client-java, %.0f s, %s%n", since(began), results);
      // The client's threads would keep the program alive.
      System.exit(0);
    } catch (Exception error) {
      System.err.printf("FAILED: after %.1f s: %s%n", since(began), error.getCause());
      error.printStackTrace();
      System.exit(1);
    }
  }

  private static TiSession connect(TiConfiguration conf) {
    // After a short timeout the client sends a call to another store, which must pass it on to the
    // leader. TinyKV's stores do not do that.
    conf.setEnableGrpcForward(false);
    // By default, the client repeats a call after 0.2 s. The first attempt may then be applied after
    // a later write, and this program could not know what a read must return.
    conf.setTimeout(PATIENCE);
    conf.setReplicaSelector(replicas);
    return TiSession.create(conf);
  }

  /** Works like ReplicaSelector.FOLLOWER, but without its shuffle, so a test knows the store. */
  private static List<Store> followers(Region region) {
    return Arrays.stream(region.getStores()).filter(Store::isFollower).collect(Collectors.toList());
  }

  private static double since(long began) {
    return (System.nanoTime() - began) / 1e9;
  }

  private static void check(String call, Object found, Object expected) {
    if (!Objects.equals(found, expected)) {
      throw new IllegalStateException(
          call + ": found " + found + ", but the last acknowledged value is " + expected);
    }
  }

  private static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static Map<String, String> texts(Iterable<KvPair> pairs) {
    Map<String, String> texts = new LinkedHashMap<>();
    for (KvPair pair : pairs) {
      texts.put(pair.getKey().toStringUtf8(), pair.getValue().toStringUtf8());
    }
    return texts;
  }

  /** Writes until its time is over, and remembers the acknowledged values. */
  private abstract static class Task {
    final String prefix;
    final long until;
    final Map<String, String> values = new TreeMap<>();
    int writes;
    int scans;
    double longest;

    Task(String prefix, long until) {
      this.prefix = prefix;
      this.until = until;
    }

    /** Returns a key. The numbers are spread over ten groups, which are in different regions. */
    String key(int n) {
      return String.format("%s%d/%03d", prefix, n % 10, n % 200);
    }

    void loop() throws Exception {
      for (int n = 0; System.nanoTime() < until; n++) {
        long began = System.nanoTime();
        round(n);
        longest = Math.max(longest, since(began));
        if (n % 100 == 99) {
          scan();
        }
        Thread.sleep(PAUSE);
      }
      scan();
    }

    abstract void round(int n) throws Exception;

    abstract void scan() throws Exception;
  }

  private static final class Raw extends Task {
    private final RawKVClient client;

    Raw(String pd, long until) {
      super("ja/raw/", until);
      TiConfiguration conf = TiConfiguration.createRawDefault(pd);
      conf.setRawKVReadTimeoutInMS(PATIENCE);
      conf.setRawKVWriteTimeoutInMS(PATIENCE);
      conf.setRawKVBatchReadTimeoutInMS(PATIENCE);
      conf.setRawKVBatchWriteTimeoutInMS(PATIENCE);
      conf.setRawKVScanTimeoutInMS(PATIENCE);
      client = connect(conf).createRawClient();
    }

    String run() throws Exception {
      client.deleteRange(bytes(prefix), bytes(prefix + "~"));
      loop();
      return String.format(
          "%d raw writes, %d raw scans, longest call %.1f s", writes, scans, longest);
    }

    @Override
    void round(int n) {
      String key = key(n);
      String value = "value " + n;
      if (n % 8 == 0) {
        Map<ByteString, ByteString> pairs = new LinkedHashMap<>();
        for (int other = n; other < n + 10; other++) {
          pairs.put(bytes(key(other)), bytes(value));
        }
        client.batchPut(pairs);
        pairs.keySet().forEach(written -> values.put(written.toStringUtf8(), value));
        writes += pairs.size();
        Map<String, String> found = texts(client.batchGet(new ArrayList<>(pairs.keySet())));
        check("batchGet", new TreeMap<>(found), new TreeMap<>(texts(pairs)));
      } else if (n % 8 == 4) {
        client.delete(bytes(key));
        values.remove(key);
        writes++;
      } else {
        client.put(bytes(key), bytes(value));
        values.put(key, value);
        writes++;
      }
      for (String read : List.of(key, key(n * 7))) {
        String found = client.get(bytes(read)).map(ByteString::toStringUtf8).orElse(null);
        check("get " + read, found, values.get(read));
      }
    }

    private static Map<String, String> texts(Map<ByteString, ByteString> pairs) {
      Map<String, String> texts = new TreeMap<>();
      pairs.forEach((key, value) -> texts.put(key.toStringUtf8(), value.toStringUtf8()));
      return texts;
    }

    private static Map<String, String> texts(List<KvPair> pairs) {
      return Clients.texts(pairs);
    }

    @Override
    void scan() {
      Map<String, String> found = texts(client.scan(bytes(prefix), bytes(prefix + "~"), 1000));
      check("scan", List.copyOf(found.entrySet()), List.copyOf(values.entrySet()));
      scans++;
    }
  }

  /** Uses the client's two-phase commit, which writes without reading. */
  private static final class Transactions extends Task {
    private final TiSession session;
    private final KVClient client;
    private int safePoints;

    Transactions(String pd, long until) {
      super("ja/txn/", until);
      session = connect(TiConfiguration.createDefault(pd));
      client = session.createKVClient();
    }

    String run() throws Exception {
      Map<String, String> first = new TreeMap<>();
      for (int n = 0; n < 200; n++) {
        first.put(key(n), "start");
      }
      commit(first);
      loop();
      return String.format(
          "%d transactions, %d scans, %d service safe points, longest %.1f s",
          writes, scans, safePoints, longest);
    }

    private void commit(Map<String, String> pairs) throws Exception {
      try (TwoPhaseCommitter committer = new TwoPhaseCommitter(session, now())) {
        List<BytePairWrapper> secondaries = new ArrayList<>();
        List<ByteWrapper> keys = new ArrayList<>();
        byte[] primary = null;
        for (Map.Entry<String, String> pair : pairs.entrySet()) {
          byte[] key = pair.getKey().getBytes(StandardCharsets.UTF_8);
          byte[] value = pair.getValue().getBytes(StandardCharsets.UTF_8);
          if (primary == null) {
            primary = key;
            committer.prewritePrimaryKey(patience(), key, value);
          } else {
            secondaries.add(new BytePairWrapper(key, value));
            keys.add(new ByteWrapper(key));
          }
        }
        committer.prewriteSecondaryKeys(primary, secondaries.iterator(), PATIENCE);
        long commitTs = now();
        committer.commitPrimaryKey(patience(), primary, commitTs);
        committer.commitSecondaryKeys(keys.iterator(), commitTs, PATIENCE);
      }
      values.putAll(pairs);
      writes++;
    }

    private long now() {
      return session.getTimestamp().getVersion();
    }

    private static BackOffer patience() {
      return ConcreteBackOffer.newCustomBackOff(PATIENCE);
    }

    @Override
    void round(int n) throws Exception {
      Map<String, String> pairs = new TreeMap<>();
      for (int other = n; other < n + 3; other++) {
        pairs.put(key(other), "value " + n);
      }
      commit(pairs);
      long now = now();
      for (String read : List.of(key(n), key(n * 7))) {
        check("get " + read, client.get(bytes(read), now).toStringUtf8(), values.get(read));
      }
    }

    /** Repeats a scan that has met a stopped store, as docs/src/clients.md advises. */
    private Map<String, String> readAll() {
      long began = System.nanoTime();
      while (true) {
        try {
          Iterator<KvPair> pairs = session.createSnapshot().scanPrefix(bytes(prefix));
          return texts(() -> pairs);
        } catch (TiClientInternalException error) {
          boolean isStopped =
              String.valueOf(error.getCause()).endsWith("ScanResponse failed without a cause");
          if (!isStopped || since(began) * 1000 > PATIENCE) {
            throw error;
          }
        }
      }
    }

    @Override
    void scan() {
      Map<String, String> found = readAll();
      check("snapshot scan", List.copyOf(found.entrySet()), List.copyOf(values.entrySet()));
      scans++;
      long wanted = now() - (SAFE_POINT_AGE << 18);
      PDClient pd = (PDClient) session.getPDClient();
      long minimum = pd.updateServiceGCSafePoint("tinykv-clients", 60, wanted, patience());
      if (minimum > wanted) {
        throw new IllegalStateException(
            "updateServiceGCSafePoint(" + wanted + "): the minimum is " + minimum);
      }
      safePoints++;
    }
  }

  /** Makes one call for each line of the input. The test's `caller.rs` has the format. */
  private static final class Calls {
    private final RawKVClient raw;
    private final Transactions transactions;

    Calls(String pd) {
      raw = new Raw(pd, 0).client;
      transactions = new Transactions(pd, 0);
    }

    void answer() throws IOException {
      BufferedReader input =
          new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        try {
          System.out.println("ok " + call(line.split(" ")));
        } catch (Exception error) {
          error.printStackTrace();
          Throwable cause = error;
          while (cause.getCause() != null) {
            cause = cause.getCause();
          }
          System.out.println(("error " + error + ", because of " + cause).replace('\n', ' '));
        }
      }
    }

    private String call(String[] words) throws Exception {
      ByteString first = bytes(words[1]);
      switch (words[0]) {
        case "get":
          return transactions.client.get(first, transactions.now()).toStringUtf8();
        case "scan":
          return values(transactions.client.scan(first, bytes(words[2]), transactions.now()));
        case "put":
          transactions.commit(new TreeMap<>(Map.of(words[1], words[3], words[2], words[3])));
          return "";
        case "raw-get":
          return raw.get(first).map(ByteString::toStringUtf8).orElse("");
        case "raw-scan":
          return values(raw.scan(first, bytes(words[2]), 10));
        case "raw-put":
          raw.batchPut(Map.of(first, bytes(words[3]), bytes(words[2]), bytes(words[3])));
          return "";
        case "raw-delete":
          raw.deleteRange(first, bound(words[2]));
          return "";
        default:
          throw new IllegalArgumentException("unknown call " + words[0]);
      }
    }

    private static ByteString bound(String word) {
      switch (word) {
        case "NONE":
          return ByteString.EMPTY;
        case "TAIL":
          return ByteString.copyFrom("\u00ff".repeat(10), StandardCharsets.ISO_8859_1);
        default:
          return bytes(word);
      }
    }

    private static String values(List<KvPair> pairs) {
      return pairs.stream()
          .map(pair -> pair.getValue().toStringUtf8())
          .collect(Collectors.joining(" "));
    }
  }
}
