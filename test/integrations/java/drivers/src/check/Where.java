package check;

/** The Dubbo service. It is not nested, as Dubbo ignores changes of the mapping of a name with a dollar sign. */
public interface Where {
  int port();
}
