package check;

import static check.Driver.*;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URLEncoder;
import java.util.concurrent.Callable;

/** A config that is changed through the rule editor API. JSON arguments use single quotes instead of double quotes. */
record Rules(String group, String dataId) {
  // Timing is unreliable while other tests run, so only "make timed" enforces the 2-second limit.
  private static final long LIMIT_MILLIS = System.getenv("TIMED") == null ? LIMIT_SECONDS * 1000 : 2000;

  void publish(String json) throws Exception {
    call("POST", "", json);
  }

  void preset(String name, String inputs) throws Exception {
    call("POST", "&preset=" + name, inputs);
  }

  void remove() throws Exception {
    call("DELETE", "", "");
  }

  void call(String method, String more, String json) throws Exception {
    send(method, "rule?expect=any&groupName=%s&dataId=%s&content=%s%s".formatted(group, dataId, URLEncoder.encode(json.replace('\'', '"'), UTF_8), more));
  }

  /**
   * Changes the intentions of a service that no client looks up, so that only the generated rules can reject a call.
   */
  static void intend(String fields) throws Exception {
    send("PUT", "intention?serviceName=" + NAME + "-intended&" + fields);
  }

  private static void send(String method, String target) throws Exception {
    String url = "http://%s/nacos/v3/admin/governance/%s&username=%s&password=%s".formatted(livingNode(), target, USERNAME, URLEncoder.encode(PASSWORD, UTF_8));
    var request = (HttpURLConnection) URI.create(url).toURL().openConnection();
    request.setRequestMethod(method);
    if (request.getResponseCode() != 200) {
      throw new AssertionError(new String(request.getErrorStream().readAllBytes(), UTF_8));
    }
    request.getInputStream().close();
  }

  /** Asserts that a published rule takes effect for calls that start within the time limit. */
  static void obeys(String what, Object want, Callable<?> calls) throws Exception {
    long start = System.nanoTime();
    Object got = null;
    for (long millis = 0; millis <= LIMIT_MILLIS; millis = (System.nanoTime() - start) / 1_000_000) {
      got = calls.call();
      if (want.equals(got)) {
        System.err.println("obeyed after " + millis + " ms: " + what);
        return;
      }
      Thread.sleep(20);
    }
    expect(what + " after " + LIMIT_MILLIS + " ms", want, got);
  }
}
