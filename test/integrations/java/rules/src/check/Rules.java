package check;

import static check.Driver.*;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URLEncoder;
import java.util.concurrent.Callable;

/** A config that is changed through the API of the rule editors. JSON is written with ' for ". */
record Rules(String group, String dataId) {
  // While all products compete for the processors, the time says nothing about the server.
  private static final long LIMIT_MILLIS = "all".equals(System.getenv("PHAROS_PRODUCTS")) ? LIMIT_SECONDS * 1000 : 2000;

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
    String url = "http://%s/nacos/v3/admin/governance/rule?expect=any&username=%s&password=%s&groupName=%s&dataId=%s&content=%s%s".formatted(
        livingNode(), USERNAME, URLEncoder.encode(PASSWORD, UTF_8), group, dataId, URLEncoder.encode(json.replace('\'', '"'), UTF_8), more);
    var request = (HttpURLConnection) URI.create(url).toURL().openConnection();
    request.setRequestMethod(method);
    if (request.getResponseCode() != 200) {
      throw new AssertionError(new String(request.getErrorStream().readAllBytes(), UTF_8));
    }
    request.getInputStream().close();
  }

  /** Expects the calls that begin within the limit after a publish to show its effect. */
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
