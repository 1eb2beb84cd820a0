package recordcmd

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/records"
)

// FormHelp is the part of a command's help that explains -f.
const FormHelp = `-f is json, for one object per line, or a text in the record format of franz-go and rpk:
  %k key, %v value, %h{%k=%v } headers, %t topic, %p partition, %o offset, %d timestamp,
  %d{go[2006-01-02 15:04:05]} timestamp as a date, %K %V %H lengths, %% percent sign, \t \n`

// FormFlags holds the flags of a command that prints records.
type FormFlags struct {
	layout, key, value string
	changed            func(string) bool
}

// NewFormFlags adds -f, --key and --value to a command. layout is the default of -f.
func NewFormFlags(c *cobra.Command, layout string) *FormFlags {
	f := &FormFlags{changed: c.Flags().Changed}
	c.Flags().StringVarP(&f.layout, "format", "f", layout, `output format: json, or a text such as %p %o %k %v\n (default "`+layout+`")`)
	c.Flags().Lookup("format").DefValue = "" // pflag would double the backslash
	c.Flags().StringVar(&f.key, "key", "text", "print keys as text, json, hex or base64")
	c.Flags().StringVar(&f.value, "value", "text", "print values as text, json, hex or base64")
	for _, name := range []string{"key", "value"} {
		_ = c.RegisterFlagCompletionFunc(name, app.CompleteValues(records.ShownAs()...))
	}
	_ = c.RegisterFlagCompletionFunc("format", app.CompleteValues("json", `%k\t%v\n`, `%p %o %k %v\n`))
	return f
}

// Form returns the Form that the flags describe. pretty reports whether the output is a terminal.
func (f *FormFlags) Form(c *cobra.Command, pretty bool) (*records.Form, error) {
	form := records.FormOptions{Layout: f.layout, Pretty: pretty, Escape: pretty && !f.changed("value") && !f.changed("key")}
	var err error
	if form.Key, err = records.ParseShown(f.key); err != nil {
		return nil, app.Usage(c, "--key %s: %s", f.key, err)
	}
	if form.Value, err = records.ParseShown(f.value); err != nil {
		return nil, app.Usage(c, "--value %s: %s", f.value, err)
	}
	if f.layout == "json" && pretty && !f.changed("value") {
		form.Value = records.JSON
	}
	made, err := records.NewForm(form)
	if err != nil {
		return nil, app.Usage(c, "-f %s: %s", f.layout, err)
	}
	return made, nil
}
