package check;

/** A Dubbo service that no other driver provides. */
public interface Routed {
  String env();
}
