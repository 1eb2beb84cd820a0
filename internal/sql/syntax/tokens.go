package syntax

// Token is a token of a text, for callers that recognize statements of another dialect.
type Token struct {
	// Word is a keyword, a name without quotes or a symbol, in upper case. It is empty for other tokens.
	Word string
	// Text is the token without quotes and escapes, and Raw is the token as it was written.
	Text, Raw string
	// Offset is where it starts in the text, in bytes.
	Offset int
}

// Tokens returns the tokens of a text, without its comments.
func Tokens(text string) (tokens []Token) {
	tokens = make([]Token, 0, countTokens(text))
	l := lexer{text: text}
	for t := l.next(); t.kind != endToken; t = l.next() {
		tokens = append(tokens, Token{Word: t.upper, Text: t.text, Raw: text[t.start:t.end], Offset: t.start})
	}
	return tokens
}

func countTokens(text string) (count int) {
	l := lexer{text: text}
	for l.skip(); l.offset < len(text); l.skip() {
		_, _, size := scan(l.rest())
		l.offset += size
		count++
	}

	return count
}
