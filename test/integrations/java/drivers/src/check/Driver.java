package check;

import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.time.Instant;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.ToIntFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Provides the harness's environment variables and line protocol, and assertions for the checks. */
final class Driver {
  static final String ADDR = System.getenv("NACOS_ADDR");
  static final String USERNAME = System.getenv("NACOS_USERNAME");
  static final String PASSWORD = System.getenv("NACOS_PASSWORD");
  static final String NAME = System.getenv("NAME");
  static final int PORT = Integer.parseInt(System.getenv("PORT"));
  static final String PEER = NAME + "-peer";
  static final String GROUP = "DEFAULT_GROUP";
  static final String HOST = "127.0.0.1";
  static final int LIMIT_SECONDS = 100; // shorter than the harness timeout, so that the driver can report the last value

  private static final Map<String, Step> CHECKS = new LinkedHashMap<>();
  private static int round;

  interface Step {
    void run() throws Exception;
  }

  /** Starts a product and runs its checks on request. Exits the JVM, which the product's threads would keep alive. */
  static void drive(Step start) {
    try {
      start.run();
      say("ready");
      for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
        if (in.nextLine().equals("check")) {
          round++;
          CHECKS.forEach(Driver::report);
        }
      }
      System.exit(0);
    } catch (Throwable e) {
      e.printStackTrace();
      System.exit(1);
    }
  }

  private static void report(String name, Step check) {
    try {
      check.run();
      say("ok", name);
    } catch (Exception | AssertionError e) {
      e.printStackTrace();
      say("failed", name + ":", e.toString().replace('\n', ' '));
    }
  }

  static void check(String name, Step check) {
    CHECKS.put(name, check);
  }

  /** Returns a name that no earlier round of checks has used. */
  static String fresh(String what) {
    return NAME + "-" + what + "-" + round;
  }

  static void say(String... words) {
    System.out.print("@ " + String.join(" ", words) + "\n");
  }

  /** Reports the versions of a product and of the nacos-client that it uses. */
  static void sayVersions(String artifact) {
    say("version", version(artifact) + ", nacos-client", version("nacos-client"));
  }

  /** Returns the version of a jar on the class path. */
  static String version(String artifact) {
    return Pattern.compile("/" + artifact + "-(\\d[^/]*)\\.jar").matcher(System.getProperty("java.class.path"))
        .results().findFirst().orElseThrow().group(1);
  }

  static <T> String ports(Collection<T> instances, ToIntFunction<T> port) {
    return instances.stream().mapToInt(port).sorted().mapToObj(String::valueOf).collect(Collectors.joining(","));
  }

  /** Polls a product's state and reports each change. It is used for products that have no change callback. */
  static void poll(String word, Callable<String> view) {
    AtomicReference<String> last = new AtomicReference<>();
    Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
      try {
        String now = view.call();
        if (!Objects.equals(last.getAndSet(now), now)) {
          say(word, now);
        }
      } catch (Exception e) {
        System.err.println(word + ": " + e);
      }
    }, 0, 300, TimeUnit.MILLISECONDS);
  }

  /** Returns the settings of a Nacos client. */
  static Properties settings() {
    Properties settings = new Properties();
    settings.putAll(Map.of("serverAddr", ADDR, "username", USERNAME, "password", PASSWORD));
    return settings;
  }

  /** Returns the address of a node that accepts connections. */
  static String livingNode() throws IOException {
    for (String address : ADDR.split(",")) {
      URI node = URI.create("//" + address);
      try {
        new Socket(node.getHost(), node.getPort()).close();
        return address;
      } catch (ConnectException e) {
        System.err.println(address + " is down");
      }
    }
    throw new ConnectException("all nodes are down");
  }

  static void expect(String what, Object want, Object got) {
    if (!Objects.equals(want, got)) {
      throw new AssertionError(what + ": got " + got + ", want " + want);
    }
  }

  /** Polls until get returns the expected value. Exceptions are ignored until the timeout. */
  static void until(String what, Object want, Callable<?> get) throws Exception {
    Instant limit = Instant.now().plusSeconds(LIMIT_SECONDS);
    while (true) {
      try {
        expect(what, want, get.call());
        return;
      } catch (Exception | AssertionError e) {
        if (Instant.now().isAfter(limit)) {
          throw e;
        }
      }
      Thread.sleep(200);
    }
  }

  /** Asserts that a call throws an exception whose message contains the given text. */
  static void refused(String what, String text, Step call) throws Exception {
    try {
      call.run();
    } catch (Exception e) {
      if (String.valueOf(e.getMessage()).contains(text)) {
        return;
      }
      throw e;
    }
    throw new AssertionError(what + " succeeded, want an error with: " + text);
  }
}
