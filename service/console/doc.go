// Package console groups the views that span other areas, for the console and the command line: the
// overview, lists, the change history, bulk actions, find and replace, teams and preferences.
package console
