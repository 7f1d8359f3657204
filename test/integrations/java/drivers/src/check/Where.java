package check;

/**
 * The Dubbo service interface. It is not nested, because Dubbo ignores mapping changes for names with a dollar sign.
 */
public interface Where {
  int port();
}
